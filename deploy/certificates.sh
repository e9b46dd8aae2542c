#!/bin/sh
# Makes the certificates of a cluster, valid for a year. Run it again to renew them: the authorities stay.
#
#   FOLDER/peer/         for the nodes, towards each other
#   FOLDER/server/       for the nodes, towards clients
#   FOLDER/client/       for a client
#   FOLDER/authorities/  the keys that sign; keep them away from the nodes
#
# Nodes and clients have different authorities, so that no client can pose as a node.
set -euf

if [ $# -lt 2 ]; then
  echo "usage: sh $0 FOLDER HOST...   (each name or IP address by which a node is reached)" >&2
  exit 2
fi
umask 077
mkdir -p "$1/authorities"
cd "$1"
shift

# Commands on a node itself connect to loopback.
names=DNS:localhost,IP:127.0.0.1
for host; do
  case $host in
    *:*) names="$names,IP:$host" ;;
    *[!0-9.]*) names="$names,DNS:$host" ;;
    *) names="$names,IP:$host" ;;
  esac
done

new() {
  openssl req -x509 -config /dev/null -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@"
}

issue() {
  name=$1 ca=authorities/$2
  [ -f "$ca.crt" ] || new -subj "/CN=Varve $2" -days 3650 -keyout "$ca.key" -out "$ca.crt" \
    -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign
  shift 2
  mkdir -p "$name"
  new -subj "/CN=varve-$name" -days "${DAYS:-365}" -CA "$ca.crt" -CAkey "$ca.key" \
    -keyout "$name/tls.key" -out "$name/tls.crt" "$@"
  cp "$ca.crt" "$name/ca.crt"
}

issue peer nodes -addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$names"
issue server clients -addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$names"
issue client clients -addext extendedKeyUsage=clientAuth
