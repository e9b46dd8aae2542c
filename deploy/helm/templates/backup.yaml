{{- /* A backup and a standby's follower differ only in their command. */}}
{{- range $role, $field := dict "backup" "destination" "standby" "source" }}
{{- $backup := get $.Values $role | default dict }}
{{- $place := get $backup $field }}
{{- if $place }}
{{- if not (or (hasPrefix "s3://" $place) (and $backup.claimName (hasPrefix "/backups/" $place))) }}
{{- fail (printf "%s.%s must be s3://BUCKET/PREFIX, or a folder below /backups with %s.claimName" $role $field $role) }}
{{- end }}
{{- $brokers := list }}
{{- range until (int $.Values.voters) }}
{{- $brokers = append $brokers (printf "%s-%d.%s-nodes.$(POD_NAMESPACE).svc.%s:9095" $.Release.Name . $.Release.Name $.Values.clusterDomain) }}
{{- end }}
{{- /* Another name than the nodes', so that their services and their budget leave this pod out. */}}
{{- $labels := dict "app.kubernetes.io/name" (print "varve-" $role) "app.kubernetes.io/instance" $.Release.Name | toJson }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{ $labels }}
spec:
  replicas: 1
  # A claim may fit only one pod. A bucket takes two runs, so an update leaves no gap there.
  strategy: {type: {{ empty $backup.claimName | ternary "RollingUpdate" "Recreate" }}}
  # A pod with a wrong key or bucket exits sooner, so an update keeps the one that works.
  minReadySeconds: 30
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ include "varve.moreLabels" $.Values.podLabels | fromYaml | merge (fromJson $labels) | toJson }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with $backup.serviceAccountName }}
      serviceAccountName: {{ . }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- range $key, $value := pick $.Values "nodeSelector" "tolerations" "priorityClassName" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      {{- with $.Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      containers:
        - name: {{ $role }}
          image: {{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}
          {{- if eq $role "standby" }}
          args: [backup, restore, {{ quote $place }}, --follow]
          {{- else }}
          args: [backup, create, {{ quote $place }}, --every, {{ $backup.every | default "30s" | quote }}]
          {{- end }}
          {{- with $backup.envSecret }}
          envFrom: [{secretRef: {name: {{ . }}}}]
          {{- end }}
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: VARVE_BROKERS, value: {{ join "," $brokers | quote }}}
            {{- if $.Values.tls.enabled }}
            - {name: VARVE_TLS_CA, value: /etc/varve/server/ca.crt}
            {{- end }}
            {{- if $.Values.access.enabled }}
            {{- include "varve.login" $ | nindent 12 }}
            {{- else if $.Values.tls.enabled }}
            - {name: VARVE_TLS_CERT, value: /etc/varve/server/tls.crt}
            - {name: VARVE_TLS_KEY, value: /etc/varve/server/tls.key}
            {{- end }}
            {{- if $backup.keySecret }}
            - {name: VARVE_BACKUP_KEY_FILE, value: /etc/varve/backup/backup.key}
            {{- end }}
          resources: {{- toYaml $backup.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            {{- if $.Values.tls.enabled }}
            - {name: server, mountPath: /etc/varve/server, readOnly: true}
            {{- end }}
            {{- if $backup.keySecret }}
            - {name: key, mountPath: /etc/varve/backup, readOnly: true}
            {{- end }}
            {{- if $backup.claimName }}
            - {name: data, mountPath: /backups}
            {{- end }}
      # The mode is 0440.
      volumes:
        {{- if $.Values.tls.enabled }}
        - name: server
          secret: {secretName: {{ $.Values.tls.serverSecret }}, defaultMode: 288{{ if $.Values.access.enabled }}, items: [{key: ca.crt, path: ca.crt}]{{ end }}}
        {{- end }}
        {{- with $backup.keySecret }}
        - name: key
          secret: {secretName: {{ . }}, defaultMode: 288}
        {{- end }}
        {{- with $backup.claimName }}
        - name: data
          persistentVolumeClaim: {claimName: {{ . }}}
        {{- end }}
{{- end }}
{{- end }}
