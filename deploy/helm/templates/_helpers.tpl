{{- define "varve.labels" -}}
app.kubernetes.io/name: varve
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Kubernetes takes only texts, but --set makes numbers and booleans. */}}
{{- define "varve.annotations" -}}
{{- range $key, $value := . }}
{{ quote $key }}: {{ quote $value }}
{{- end }}
{{- end }}

{{/* Labels of the user. Those of the chart stay, as its selectors need them. */}}
{{- define "varve.moreLabels" -}}
{{- range $key, $_ := pick (. | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" }}
{{- fail (printf "the chart sets the label %s itself; give another one" $key) }}
{{- end }}
{{- include "varve.annotations" . | trim }}
{{- end }}

{{/* A password, as whoever gets certificates from the clients' issuer could ask for any subject. */}}
{{- define "varve.login" -}}
- {name: VARVE_USERNAME, value: admin}
- name: VARVE_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ .Values.access.secret }}, key: admin.password}}
{{- end }}

{{/* The settings that follow from the values. Kubernetes fills in each $(NAME). */}}
{{- define "varve.settings" -}}
{{- $domain := printf "%s-nodes.$(POD_NAMESPACE).svc.%s" .Release.Name .Values.clusterDomain }}
{{- $protocol := ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- $voters := list }}
{{- range until (int .Values.voters) }}
{{- $voters = append $voters (printf "%d@%s-%d.%s:9093" . $.Release.Name . $domain) }}
{{- end }}
node.id: $(POD_INDEX)
broker.rack: $(POD_ZONE)
broker.machine: $(POD_MACHINE)
controller.quorum.voters: {{ join "," $voters }}
peer.listener: 0.0.0.0:9093
peer.advertised.listener: $(POD_NAME).{{ $domain }}:9093
grpc.listener: 0.0.0.0:9095
grpc.advertised.listener: $(POD_NAME).{{ $domain }}:9095
kafka.listeners: {{ $protocol }}://0.0.0.0:9092{{ if .Values.access.enabled }},SASL_SSL://0.0.0.0:9094{{ end }}
kafka.advertised.listeners: {{ $protocol }}://$(POD_NAME).{{ $domain }}:9092{{ if .Values.access.enabled }},SASL_SSL://$(POD_NAME).{{ $domain }}:9094{{ end }}
http.listener: 0.0.0.0:9644
{{- if (.Values.httpApi).enabled }}
http.api.listener: 0.0.0.0:9096
{{- end }}
{{- if .Values.tls.enabled }}
peer.tls.cert.file: /etc/varve/peer/tls.crt
peer.tls.key.file: /etc/varve/peer/tls.key
peer.tls.ca.file: /etc/varve/peer/ca.crt
{{- range list "grpc" "kafka" }}
{{ . }}.tls.cert.file: /etc/varve/server/tls.crt
{{ . }}.tls.key.file: /etc/varve/server/tls.key
{{ . }}.tls.client.ca.file: /etc/varve/server/ca.crt
{{- end }}
# For commands that run in the pod.
brokers: $(POD_NAME).{{ $domain }}:9095
{{- if not .Values.access.enabled }}
tls.cert: /etc/varve/server/tls.crt
tls.key: /etc/varve/server/tls.key
{{- end }}
tls.ca: /etc/varve/server/ca.crt
{{- else }}
insecure: true
{{- end }}
{{- if .Values.access.enabled }}
access.mode: enforce
super.users: {{ join ";" .Values.access.superUsers | quote }}
grpc.tls.client.auth: requested
http.tls.cert.file: /etc/varve/server/tls.crt
http.tls.key.file: /etc/varve/server/tls.key
console.enable: {{ .Values.access.console | ternary "true" "false" | quote }}
{{- else }}
http.insecure: true
{{- end }}
{{- if .Values.access.secret }}
access.file: /etc/varve/access/access.yaml
{{- end }}
{{- end }}
