services:
  db:
    image: tribunal-suites
    command: redis-server --protected-mode no --dir /data --appendonly yes --appendfsync everysec
    volumes: ["data:/data"]
volumes:
  data: {}
