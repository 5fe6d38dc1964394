{{- if not .Values.existingSecret }}
{{- $name := include "holdfast.name" . }}
{{- /* Only a cluster returns a list. Without one, every rendering would invent a new unseal key. */}}
{{- if not (lookup "v1" "ConfigMap" .Release.Namespace "") }}
{{- fail "Set existingSecret: without access to the cluster (helm template, Argo CD), the chart cannot keep its generated keys stable. See docs/operate/kubernetes.md." }}
{{- end }}
{{- if eq .Values.seal.type "passphrase" }}
{{- fail "seal.type=passphrase needs existingSecret, with the keys cluster-secret and passphrase." }}
{{- end }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
{{- if and .Release.IsUpgrade (not $data) }}
{{- fail (printf "The Secret %s is missing, and a new unseal key would not open the region's data. Recreate it from your copy, or set existingSecret." $name) }}
{{- end }}
{{- if .Release.IsInstall }}
{{- $_ := set $data "bootstrap-until" (dateInZone "2006-01-02T15:04:05Z" (now | dateModify "24h") "UTC" | b64enc) }}
{{- range $key := ternary (list "cluster-secret" "unseal-key") (list "cluster-secret") (eq .Values.seal.type "keyFile") }}
{{- $_ := set $data $key (get $data $key | default (randBytes 32 | sha256sum | b64enc)) }}
{{- end }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  annotations:
    # The volumes and the backups outlive the release, and are useless without it.
    helm.sh/resource-policy: keep
data: {{- toYaml $data | nindent 2 }}
{{- end }}
