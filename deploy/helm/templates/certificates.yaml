{{- if (.Values.tls.certManager).enabled }}
{{- $manager := .Values.tls.certManager }}
{{- if not .Values.tls.enabled }}
{{- fail "tls.certManager needs tls.enabled" }}
{{- end }}
{{- $issuers := dict }}
{{- range list "peer" "server" }}
{{- $given := get $manager (print . "Issuer") | default dict }}
{{- $name := required (printf "tls.certManager.%sIssuer.name must name an issuer of cert-manager" .) $given.name }}
{{- $_ := set $issuers . (dict "name" $name "kind" ($given.kind | default "Issuer") "group" ($given.group | default "cert-manager.io")) }}
{{- end }}
{{- if deepEqual $issuers.peer $issuers.server }}
{{- fail "tls.certManager.peerIssuer and serverIssuer are the same, so a client could pose as a node; give two issuers with different authorities" }}
{{- end }}
{{- $service := printf "%s.%s.svc" .Release.Name .Release.Namespace }}
{{- range $role, $issuer := $issuers }}
{{- $names := list (printf "*.%s-nodes.%s.svc.%s" $.Release.Name $.Release.Namespace $.Values.clusterDomain) }}
{{- if eq $role "server" }}
{{- $names = concat $names (list $service (print $service "." $.Values.clusterDomain)) ($manager.dnsNames | default list) }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $.Release.Name }}-{{ $role }}
  labels: {{- include "varve.labels" $ | nindent 4 }}
spec:
  secretName: {{ get $.Values.tls (print $role "Secret") }}
  issuerRef: {{ toJson $issuer }}
  # The subject of certificates.sh.
  commonName: varve-{{ $role }}
  dnsNames: {{ toJson $names }}
  # Nodes also log in with these certificates. Without access.enabled, so do the backup and commands in a pod.
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Always}
{{- end }}
{{- end }}
