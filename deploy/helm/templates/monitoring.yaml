{{- if (.Values.podMonitor).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "varve.labels" . | nindent 4 }}
    {{- include "varve.moreLabels" .Values.podMonitor.labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "varve.labels" . | nindent 6 }}
  # The alerts and the dashboard need the job name varve, and the label varve_cluster.
  jobLabel: app.kubernetes.io/name
  podMetricsEndpoints:
    - port: http
      interval: 15s
      {{- if .Values.access.enabled }}
      {{- $login := required "with access.enabled, podMonitor.loginSecret must name a secret with the username and password of Prometheus" .Values.podMonitor.loginSecret }}
      basicAuth:
        username: {name: {{ $login }}, key: username}
        password: {name: {{ $login }}, key: password}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ .Values.tls.serverSecret }}, key: ca.crt}}
        # Prometheus connects to IP addresses. All pods share a certificate, which has this name.
        serverName: {{ .Release.Name }}-0.{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
      {{- end }}
      relabelings:
        - action: replace
          sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_label_app_kubernetes_io_instance]
          separator: /
          targetLabel: varve_cluster
        # The address of a pod changes with each restart, and its name does not.
        - action: replace
          sourceLabels: [__meta_kubernetes_pod_name]
          targetLabel: instance
{{- end }}
{{- if (.Values.prometheusRule).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "varve.labels" . | nindent 4 }}
    {{- include "varve.moreLabels" .Values.prometheusRule.labels | nindent 4 }}
spec: {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
{{- end }}
