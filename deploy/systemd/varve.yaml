# /etc/varve/varve.yaml. `varve config docs` lists all settings.

# Different on each node.
node.id: 1
broker.rack: zone-1
peer.advertised.listener: varve-1.example.com:9093
grpc.advertised.listener: varve-1.example.com:9095
kafka.advertised.listeners: SSL://varve-1.example.com:9092

# The same on all nodes.
controller.quorum.voters: 1@varve-1.example.com:9093,2@varve-2.example.com:9093,3@varve-3.example.com:9093
# Besides repairing the cluster, the controller fills new nodes and relieves full disks.
cluster.repair: balance

peer.listener: 0.0.0.0:9093
peer.tls.cert.file: /etc/varve/peer/tls.crt
peer.tls.key.file: /etc/varve/peer/tls.key
peer.tls.ca.file: /etc/varve/peer/ca.crt

grpc.listener: 0.0.0.0:9095
grpc.tls.cert.file: /etc/varve/server/tls.crt
grpc.tls.key.file: /etc/varve/server/tls.key
grpc.tls.client.ca.file: /etc/varve/server/ca.crt

kafka.listeners: SSL://0.0.0.0:9092
kafka.tls.cert.file: /etc/varve/server/tls.crt
kafka.tls.key.file: /etc/varve/server/tls.key
kafka.tls.client.ca.file: /etc/varve/server/ca.crt

# Health and metrics have no TLS. Let the firewall admit only Prometheus.
http.listener: 0.0.0.0:9644
http.insecure: true
