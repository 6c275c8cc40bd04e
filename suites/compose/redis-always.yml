services:
  db:
    image: tribunal-suites
    command: redis-server --protected-mode no --dir /data --appendonly yes --appendfsync always
    volumes: ["data:/data"]
volumes:
  data: {}
