# Adds TLS, users and rights to compose.yaml. In a clone:
#
#   export SECRETS=~/varve-secrets SECRETS_GID=$(id -g)
#   sh deploy/certificates.sh "$SECRETS" varve-1 varve-2 varve-3
#   (umask 077; mkdir "$SECRETS/access"; openssl rand -hex 24 >"$SECRETS/access/admin.password")
#   echo 'users: { admin: { passwordFile: admin.password } }' >"$SECRETS/access/access.yaml"
#   chmod -R g+rX "$SECRETS/peer" "$SECRETS/server" "$SECRETS/access"
#   docker compose -f deploy/compose.yaml -f deploy/compose.secure.yaml up --wait
#
# Clients trust $SECRETS/client/ca.crt, and log in as admin or as a user that admin creates.
# Kafka's clients use SASL_SSL. The console is at https://127.0.0.1:9644.
# Prometheus logs in there, as prometheus/prometheus.yaml shows.

# The nodes run as another user, and read the secrets through your group.
x-secure: &secure
  group_add: ["${SECRETS_GID:?set it to the group that may read the secrets}"]
  volumes:
    - ${SECRETS:?set it to the folder of the certificates}/peer:/etc/varve/peer:ro
    - ${SECRETS}/server:/etc/varve/server:ro
    - ${SECRETS}/access:/etc/varve/access:ro
  healthcheck:
    test:
      - CMD
      - node
      - -e
      - fetch('https://127.0.0.1:9644/readyz/replicas?unless-waiting').then((r) => process.exit(+!r.ok))
  environment:
    NODE_EXTRA_CA_CERTS: /etc/varve/server/ca.crt
    VARVE_INSECURE: "false"
    VARVE_ACCESS_MODE: enforce
    VARVE_ACCESS_FILE: /etc/varve/access/access.yaml
    VARVE_SUPER_USERS: User:admin
    VARVE_PEER_TLS_CERT_FILE: /etc/varve/peer/tls.crt
    VARVE_PEER_TLS_KEY_FILE: /etc/varve/peer/tls.key
    VARVE_PEER_TLS_CA_FILE: /etc/varve/peer/ca.crt
    VARVE_GRPC_TLS_CERT_FILE: /etc/varve/server/tls.crt
    VARVE_GRPC_TLS_KEY_FILE: /etc/varve/server/tls.key
    VARVE_KAFKA_TLS_CERT_FILE: /etc/varve/server/tls.crt
    VARVE_KAFKA_TLS_KEY_FILE: /etc/varve/server/tls.key
    VARVE_KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:SASL_SSL,CONTAINERS:SASL_SSL
    VARVE_HTTP_TLS_CERT_FILE: /etc/varve/server/tls.crt
    VARVE_HTTP_TLS_KEY_FILE: /etc/varve/server/tls.key

services:
  varve-1: *secure
  varve-2: *secure
  varve-3: *secure
