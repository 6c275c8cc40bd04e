#!/bin/sh
# Configures and starts etcd on a new host, as root: provision.sh ADDRESS ALL-ADDRESSES...
set -eu
address=$1 members=
shift
for member; do members=${members:+$members,}$member=http://$member:2380; done

cat >/etc/etcd.yml <<END
name: "$address"
data-dir: /data
listen-client-urls: http://$address:2379
advertise-client-urls: http://$address:2379
listen-peer-urls: http://$address:2380
initial-advertise-peer-urls: http://$address:2380
initial-cluster: $members
enable-grpc-gateway: true
END
sh /opt/start.sh
