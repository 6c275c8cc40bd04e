#!/bin/sh
# A node of dqlite, as its authors show it: dqlite-demo keeps texts under names.
#
#   node.sh ADDRESS ALL-ADDRESSES,... DATA

ip=$1 first=${2%%,*} data=$3

# The first node begins a cluster, and the others join it.
if [ "$ip" = "$first" ]; then
  exec dqlite-demo --api "$ip:8001" --db "$ip:9001" --dir "$data"
fi

# Each node creates the table if it is missing, and exits if another one does so at the same time.
if [ ! -e "$data/$ip:9001/info.yaml" ]; then
  before=${2%%,"$ip",*}
  before=${before%,"$ip"}
  until python3 -c "import socket; socket.create_connection(('${before##*,}', 8001), 1)" 2>/dev/null; do
    sleep 0.1
  done
fi
exec dqlite-demo --api "$ip:8001" --db "$ip:9001" --dir "$data" --join "$first:9001"
