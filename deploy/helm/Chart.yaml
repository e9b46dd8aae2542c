apiVersion: v2
name: varve
description: A Kafka-style partitioned commit log
version: 0.6.0
appVersion: 0.6.0
# The node id comes from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
