x-redis: &redis
  image: tribunal-suites
  working_dir: /data
  volumes: [/data]
services:
  master:
    <<: *redis
    command: redis-server --protected-mode no --appendonly yes --repl-diskless-sync-delay 0
  replica:
    <<: *redis
    command: redis-server --protected-mode no --appendonly yes --repl-diskless-sync-delay 0 --replicaof master 6379
    deploy: { replicas: 2 }
    depends_on: [master]
  sentinel:
    <<: *redis
    volumes: [/data, "./sentinel.conf:/etc/sentinel.conf:ro"]
    # A sentinel writes to its configuration file.
    command: sh -c 'cp -n /etc/sentinel.conf . && exec redis-server sentinel.conf --sentinel'
    deploy: { replicas: 3 }
    depends_on: [master, replica]
