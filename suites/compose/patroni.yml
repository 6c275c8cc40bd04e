x-pg: &pg
  image: tribunal-suites
  user: postgres
  depends_on: [etcd]
  volumes: [/data, "./patroni-settings.yml:/etc/patroni.yml:ro"]
  command: patroni /etc/patroni.yml
services:
  etcd:
    image: tribunal-suites
    volumes: [/data]
    command: etcd --data-dir /data/etcd --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://etcd:2379
  pg-1:
    <<: *pg
    environment:
      PATRONI_NAME: pg-1
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg-1:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg-1:5432
  pg-2:
    <<: *pg
    environment:
      PATRONI_NAME: pg-2
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg-2:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg-2:5432
  pg-3:
    <<: *pg
    environment:
      PATRONI_NAME: pg-3
      PATRONI_RESTAPI_CONNECT_ADDRESS: pg-3:8008
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: pg-3:5432
