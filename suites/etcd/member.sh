#!/bin/sh
# Changes a member, unless that has happened already: member.sh leave|join|promote VIA NAME ADDRESS
set -eu
export ETCDCTL_API=3 ETCDCTL_ENDPOINTS="http://$2:2379" ETCDCTL_COMMAND_TIMEOUT=1s
url=http://$4:2380

# The member list of etcd 3.4 may be stale. After a linearizable read it is current.
etcdctl get barrier
members=$(etcdctl member list)
id=$(echo "$members" | grep -F " $url," | cut -d, -f1)
if [ "$1" = leave ] && [ -n "$id" ]; then
    etcdctl member remove "$id"
elif [ "$1" = join ] && [ -z "$id" ]; then
    etcdctl member add "$3" --peer-urls="$url" --learner
elif [ "$1" = promote ] && ! echo "$members" | grep -q "^$id,.*, false$"; then
    etcdctl member promote "$id"
fi
