{{- if or (lt (int .Values.voters) 1) (gt (int .Values.voters) (int .Values.replicas)) }}
{{- fail (printf "voters is %v; give from 1 to replicas, which is %v" .Values.voters .Values.replicas) }}
{{- end }}
{{- if and .Values.access.enabled (not .Values.tls.enabled) }}
{{- fail "access.enabled needs tls.enabled" }}
{{- end }}
{{- if and .Values.access.enabled (not .Values.access.secret) }}
{{- fail "access.enabled needs access.secret, with the user admin in access.yaml and its password in admin.password" }}
{{- end }}
{{- if and (or .Values.access.secret .Values.access.console) (not .Values.access.enabled) }}
{{- fail "access.secret and access.console need access.enabled" }}
{{- end }}
{{- $scheme := ternary ", scheme: HTTPS" "" .Values.access.enabled }}
{{- $settings := include "varve.settings" . | fromYaml }}
{{- $tiers := .Values.tiers | default dict }}
{{- with $tiers.url }}{{ $_ := set $settings "remote.storage.url" . }}{{ end }}
{{- if $tiers.keySecret }}{{ $_ := set $settings "remote.storage.key.file" "/etc/varve/tiers/backup.key" }}{{ end }}
{{- range $key, $value := .Values.settings }}
{{- if kindIs "map" $value }}
{{- fail (printf "settings.%s is nested; write each key in one piece, and with --set escape its dots: settings.num\\.partitions=3" $key) }}
{{- end }}
{{- $_ := set $settings $key $value }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "varve.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # No pod gets ready before the other voters run.
  podManagementPolicy: Parallel
  # With that policy a rolling update restarts a pod although another one is down, unless the feature
  # gate MaxUnavailableStatefulSet is on. So update-pods.sh restarts the pods.
  updateStrategy:
    {{- if .Values.rollingUpdate }}
    type: RollingUpdate
    {{- else }}
    type: OnDelete
    {{- end }}
  selector:
    matchLabels: {{- include "varve.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "varve.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ include "varve.moreLabels" . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      automountServiceAccountToken: {{ .Values.access.serviceAccountToken | default false }}
      {{- with $tiers.serviceAccountName }}
      serviceAccountName: {{ . }}
      {{- end }}
      # The variables of a service named varve would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ ternary 1 60 .Values.maintenance }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets: {{ toJson . }}
      {{- end }}
      {{- if .Values.onePerMachine }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "varve.labels" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "varve.labels" . | nindent 14 }}
      containers:
        - name: varve
          image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
          {{- if .Values.maintenance }}
          command: [sleep, infinity]
          {{- else }}
          # Updates and the disruption budget wait until the replicas of this node are in sync.
          readinessProbe:
            httpGet: {path: "/readyz/replicas?unless-waiting", port: http{{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          # This also succeeds while the node recovers its logs or waits for other nodes.
          livenessProbe:
            httpGet: {path: /healthz, port: http{{ $scheme }}}
            timeoutSeconds: 10
            failureThreshold: 6
          {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peer, containerPort: 9093}
            {{- if .Values.access.enabled }}
            - {name: kafka-sasl, containerPort: 9094}
            {{- end }}
            - {name: grpc, containerPort: 9095}
            {{- if (.Values.httpApi).enabled }}
            - {name: api, containerPort: 9096}
            {{- end }}
            - {name: http, containerPort: 9644}
          {{- with $tiers.envSecret }}
          envFrom: [{secretRef: {name: {{ . }}}}]
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            # Empty unless Kubernetes copies this label from the machine (PodTopologyLabelsAdmission).
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            # The host name of a pod is its own name, which says nothing about its machine.
            - name: POD_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- if .Values.access.enabled }}
            {{- include "varve.login" . | nindent 12 }}
            {{- end }}
            {{- range $key, $value := $settings }}
            - name: VARVE_{{ $key | upper | replace "." "_" }}
              {{- if kindIs "slice" $value }}{{ $value = join "," $value }}{{ end }}
              {{- /* Without toJson, a large number would get an exponent. */}}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/varve}
            {{- if $tiers.keySecret }}
            - {name: tiers, mountPath: /etc/varve/tiers, readOnly: true}
            {{- end }}
      {{- if .Values.tls.enabled }}
            - {name: peer, mountPath: /etc/varve/peer, readOnly: true}
            - {name: server, mountPath: /etc/varve/server, readOnly: true}
            {{- if .Values.access.secret }}
            - {name: access, mountPath: /etc/varve/access, readOnly: true}
            {{- end }}
      {{- end }}
      {{- if or .Values.tls.enabled $tiers.keySecret }}
      # The mode is 0440.
      volumes:
      {{- end }}
      {{- with $tiers.keySecret }}
        - name: tiers
          secret: {secretName: {{ . }}, defaultMode: 288}
      {{- end }}
      {{- if .Values.tls.enabled }}
        - name: peer
          secret: {secretName: {{ .Values.tls.peerSecret }}, defaultMode: 288}
        - name: server
          secret: {secretName: {{ .Values.tls.serverSecret }}, defaultMode: 288}
        {{- with .Values.access.secret }}
        - name: access
          secret: {secretName: {{ . }}, defaultMode: 288}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
