scope: suite
name: {name}
restapi: { listen: "{ip}:8008", connect_address: "{ip}:8008" }
etcd3: { host: "etcd:2379" }
watchdog: { mode: "off" }
bootstrap:
  dcs:
    ttl: 20
    loop_wait: 1
    retry_timeout: 3
    postgresql: { use_pg_rewind: true }
  initdb: [no-locale, data-checksums]
postgresql:
  listen: {ip}:5432
  connect_address: {ip}:5432
  data_dir: {data}/pg
  pgpass: {data}/pgpass
  basebackup: { checkpoint: fast }
  parameters: { unix_socket_directories: "", wal_keep_size: 256MB }
  pg_hba: ["host all,replication all samenet trust"]
  authentication: { superuser: { username: postgres }, replication: { username: replicator } }
