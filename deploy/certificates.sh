#!/bin/sh
# Makes the certificates of a cluster, valid for a year. Run it again to renew them: the authorities stay.
#
#   FOLDER/peer/         for the nodes, towards each other
#   FOLDER/server/       for the nodes, towards clients
#   FOLDER/client/       for a client
#   FOLDER/authorities/  the keys that sign; keep them away from the nodes
#
# Nodes and clients have different authorities, so that no client can pose as a node.
#
# With ROTATE=nodes or ROTATE=clients, each run takes one of the three steps that replace that authority.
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

authority() {
  new -subj "/CN=Varve $1 $(openssl rand -hex 4)" -days 3650 -keyout "authorities/$2.key" -out "authorities/$2.crt" \
    -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign
}

ca=authorities/${ROTATE:-}
if [ -z "${ROTATE:-}" ]; then :
elif [ -f authorities/unfinished ]; then
  echo "the last run has failed, so this one completes its step. Hand the files out."
elif [ ! -f "$ca.crt" ]; then
  echo "ROTATE must be nodes or clients, in a folder that has its authorities" >&2
  exit 2
elif [ -f "$ca.old.crt" ]; then
  rm "$ca.old.crt"
  echo "step 3 of 3: the old authority is no longer trusted. Hand the files out."
elif [ -f "$ca.new.crt" ]; then
  mv "$ca.crt" "$ca.old.crt"
  mv "$ca.new.crt" "$ca.crt"
  mv "$ca.new.key" "$ca.key"
  echo "step 2 of 3: the new authority signs. Hand the files out to all before the next run."
else
  authority "$ROTATE" "$ROTATE.new"
  echo "step 1 of 3: the new authority is trusted, too. Hand the files out to all before the next run."
fi
[ -z "${ROTATE:-}" ] || : >authorities/unfinished

issue() {
  name=$1 ca=authorities/$2
  [ -f "$ca.crt" ] || authority "$2" "$2"
  shift 2
  mkdir -p "$name"
  new -subj "/CN=varve-$name" -days "${DAYS:-365}" -CA "$ca.crt" -CAkey "$ca.key" \
    -keyout "$name/tls.key" -out "$name/tls.crt" "$@"
  for each in "$ca.crt" "$ca.new.crt" "$ca.old.crt"; do
    [ ! -f "$each" ] || cat "$each"
  done >"$name/ca.crt"
}

issue peer nodes -addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$names"
issue server clients -addext extendedKeyUsage=serverAuth,clientAuth -addext "subjectAltName=$names"
issue client clients -addext extendedKeyUsage=clientAuth
rm -f authorities/unfinished
