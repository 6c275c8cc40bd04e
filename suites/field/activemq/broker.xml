<!-- The default store, KahaDB, syncs each persistent message. -->
<spring:beans
    xmlns="http://activemq.apache.org/schema/core"
    xmlns:spring="http://www.springframework.org/schema/beans"
    xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
    xsi:schemaLocation="
      http://activemq.apache.org/schema/core http://activemq.apache.org/schema/core/activemq-core.xsd
      http://www.springframework.org/schema/beans http://www.springframework.org/schema/beans/spring-beans.xsd">
  <broker persistent="true" dataDirectory="{data}" advisorySupport="false" useJmx="false">
    <transportConnectors>
      <transportConnector uri="stomp://{ip}:61613"/>
    </transportConnectors>
  </broker>
</spring:beans>
