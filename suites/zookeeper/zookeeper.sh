#!/bin/sh
# Becomes a ZooKeeper server.
#
#   zookeeper.sh ID ADDRESS DATA ID=ADDRESS,... TICK
#
# Sessions run out on a tick, which is so many milliseconds. Servers wait for each other for 5 s.
# The jars of another version can be given in CLASSPATH.

id=$1 ip=$2 data=$3 servers=$4 tick=$5
jars=/usr/share/java
for needed in "$jars/zookeeper.jar" "$jars/slf4j-simple.jar"; do
  [ -e "$needed" ] || { echo "$needed is missing. This installs it: apt-get install zookeeper" >&2; exit 1; }
done

echo "$id" >"$data/myid"
{
  cat <<END
dataDir=$data
clientPort=2181
clientPortAddress=$ip
tickTime=$tick
initLimit=$((10000 / tick))
syncLimit=$((5000 / tick))
admin.enableServer=false
END
  IFS=,
  for server in $servers; do echo "server.${server%%=*}=${server#*=}:2888:3888"; done
} >"$data/zoo.cfg"
exec java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
  -cp "${CLASSPATH:+$CLASSPATH:}$jars/zookeeper.jar:$jars/slf4j-simple.jar" \
  org.apache.zookeeper.server.quorum.QuorumPeerMain "$data/zoo.cfg"
