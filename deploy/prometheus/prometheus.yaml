# For nodes on machines. The alerts and the dashboard need the job name and the label varve_cluster.
rule_files: [alerts.yaml]

scrape_configs:
  - job_name: varve
    scrape_interval: 15s
    # For nodes that enforce rights. The user needs: varve acl grant prometheus --operation Describe --cluster
    # scheme: https
    # tls_config: { ca_file: varve-ca.crt }
    # basic_auth: { username: prometheus, password_file: varve.password }
    static_configs:
      - targets:
          ["varve-1.example.com:9644", "varve-2.example.com:9644", "varve-3.example.com:9644"]
        labels:
          varve_cluster: main
