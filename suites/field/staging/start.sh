#!/bin/sh
# Starts etcd as its own user and outside the caller's session, as a service manager would.
cd / || exit
exec setsid --fork setpriv --reuid service --regid service --clear-groups \
    etcd --config-file /etc/etcd.yml </dev/null >>/var/log/etcd.log 2>&1
