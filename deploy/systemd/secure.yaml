# Users and rights. As root on each machine, before the first start:
#
#   sed -i '/^# Health and metrics/d; /^http.insecure/d' /etc/varve/varve.yaml
#   cat secure.yaml >>/etc/varve/varve.yaml
#   echo 'users: { admin: { passwordFile: admin.password } }' >/etc/varve/access.yaml
#   install -o varve -m 600 admin.password /etc/varve    # the same on all machines
#
# gRPC clients log in with a certificate, a password or a token. Kafka's clients log in with a certificate.
# For their passwords and tokens, change SSL:// to SASL_SSL:// above.
access.mode: enforce
access.file: /etc/varve/access.yaml
access.audit.file: /var/lib/varve/audit.log
super.users: User:admin
grpc.tls.client.auth: requested
# Prometheus logs in over TLS, as prometheus/prometheus.yaml shows. Health checks need no login.
http.tls.cert.file: /etc/varve/server/tls.crt
http.tls.key.file: /etc/varve/server/tls.key
# true serves the console on that port, with a login.
console.enable: false
