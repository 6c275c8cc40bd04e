#!/bin/sh
# Succeeds once this host's etcd serves clients.
for _ in $(seq 300); do
    grep -q "ready to serve client requests" /var/log/etcd.log && exit
    sleep 0.2
done
tail /var/log/etcd.log >&2
exit 1
