# The image of the Compose projects beside it: docker build -t tribunal-suites suites/compose
ARG BASE=debian:12-slim
FROM ${BASE}
RUN apt-get update \
    && apt-get install -y --no-install-recommends \
        etcd-server patroni postgresql-15 python3 python3-etcd redis-server \
    && rm -rf /var/lib/apt/lists/* \
    && install -d -m 777 /data
