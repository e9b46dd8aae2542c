# For the pods of the chart or the kustomize base. Prometheus needs the right to list and watch pods.
rule_files: [alerts.yaml]

scrape_configs:
  - job_name: varve
    scrape_interval: 15s
    # For nodes that enforce rights. The user needs: varve acl grant prometheus --operation Describe --cluster
    # scheme: https
    # tls_config: { ca_file: varve-ca.crt, server_name: varve-0.varve-nodes.default.svc.cluster.local }
    # basic_auth: { username: prometheus, password_file: varve.password }
    kubernetes_sd_configs:
      - role: pod
        selectors:
          - { role: pod, label: app.kubernetes.io/name=varve }
    relabel_configs:
      - source_labels: [__meta_kubernetes_pod_container_port_name]
        regex: http
        action: keep
      - source_labels:
          [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_app_kubernetes_io_instance]
        separator: /
        target_label: varve_cluster
      # The address of a pod changes with each restart, and its name does not.
      - source_labels: [__meta_kubernetes_pod_name]
        target_label: instance
