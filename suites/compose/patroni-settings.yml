scope: suite
restapi: { listen: "0.0.0.0:8008" }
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
  listen: 0.0.0.0:5432
  data_dir: /data/pg
  pgpass: /data/pgpass
  bin_dir: /usr/lib/postgresql/15/bin
  basebackup: { checkpoint: fast }
  parameters: { unix_socket_directories: "", wal_keep_size: 256MB }
  pg_hba: ["host all,replication all samenet trust"]
  authentication: { superuser: { username: postgres }, replication: { username: replicator } }
