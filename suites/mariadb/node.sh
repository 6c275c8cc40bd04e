#!/bin/sh
# A MariaDB server in the foreground, with new system tables at its first start: node.sh DATA ADDRESS
set -eu
PATH=$PATH:/usr/sbin
# Servers in different PID namespaces choose the same names for temporary files.
export TMPDIR="$1"
options="--no-defaults --user=$(id -un) --innodb-log-file-size=16M"
# shellcheck disable=SC2086
if [ ! -e "$1/database" ]; then
    mariadb-install-db $options --datadir="$1/new" --skip-test-db
    mv "$1/new" "$1/database"
fi
# shellcheck disable=SC2086
exec mariadbd $options --datadir="$1/database" --socket=socket --pid-file="$1/pid" \
    --bind-address="$2" --skip-name-resolve --init-file="$PWD/init.sql"
