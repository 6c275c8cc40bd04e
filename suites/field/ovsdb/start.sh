#!/bin/sh
# Creates the database file at the first start, which ovsdb-server cannot do itself.
set -eu
db=$1 schema=$2 ip=$3 first=$4

if [ ! -e "$db" ]; then
    if [ "$ip" = "$first" ]; then
        ovsdb-tool create-cluster "$db" "$schema" "tcp:$ip:6644"
    else
        ovsdb-tool join-cluster "$db" kv "tcp:$ip:6644" "tcp:$first:6644"
    fi
fi
exec /usr/sbin/ovsdb-server -vsyslog:off --unixctl=none --remote="ptcp:6640:$ip" "$db"
