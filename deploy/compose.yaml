# Three nodes on one machine: docker compose -f deploy/compose.yaml up --wait
#
# They use no TLS, so their ports are published on loopback only.
# Clients on this machine connect to port 9095 (gRPC) or 9092 (Kafka).
# Kafka clients in containers of this network connect to varve-1:19092. For gRPC clients in
# containers, change each VARVE_GRPC_ADVERTISED_LISTENER to varve-N:9095.
name: varve

# The health check comes with the image.
x-node: &node
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  restart: unless-stopped
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  cpus: 2
  mem_limit: 2g
  ulimits:
    nofile: 65536
  logging:
    driver: local

x-settings: &settings
  VARVE_INSECURE: "true"
  VARVE_CONSOLE_ENABLE: "true"
  VARVE_CONTROLLER_QUORUM_VOTERS: 1@varve-1:9093,2@varve-2:9093,3@varve-3:9093
  VARVE_PEER_LISTENER: 0.0.0.0:9093
  VARVE_GRPC_LISTENER: 0.0.0.0:9095
  VARVE_HTTP_LISTENER: 0.0.0.0:9644
  VARVE_KAFKA_LISTENERS: HOST://0.0.0.0:9092,CONTAINERS://0.0.0.0:19092
  VARVE_KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: HOST:PLAINTEXT,CONTAINERS:PLAINTEXT

services:
  varve-1:
    <<: *node
    environment:
      <<: *settings
      VARVE_NODE_ID: "1"
      VARVE_GRPC_ADVERTISED_LISTENER: 127.0.0.1:9095
      VARVE_KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9092,CONTAINERS://varve-1:19092
    ports: ["127.0.0.1:9095:9095", "127.0.0.1:9092:9092", "127.0.0.1:9644:9644"]
    volumes: ["data-1:/var/lib/varve"]

  varve-2:
    <<: *node
    environment:
      <<: *settings
      VARVE_NODE_ID: "2"
      VARVE_GRPC_ADVERTISED_LISTENER: 127.0.0.1:9105
      VARVE_KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9102,CONTAINERS://varve-2:19092
    ports: ["127.0.0.1:9105:9095", "127.0.0.1:9102:9092", "127.0.0.1:9654:9644"]
    volumes: ["data-2:/var/lib/varve"]

  varve-3:
    <<: *node
    environment:
      <<: *settings
      VARVE_NODE_ID: "3"
      VARVE_GRPC_ADVERTISED_LISTENER: 127.0.0.1:9115
      VARVE_KAFKA_ADVERTISED_LISTENERS: HOST://127.0.0.1:9112,CONTAINERS://varve-3:19092
    ports: ["127.0.0.1:9115:9095", "127.0.0.1:9112:9092", "127.0.0.1:9664:9644"]
    volumes: ["data-3:/var/lib/varve"]

volumes:
  data-1:
  data-2:
  data-3:
