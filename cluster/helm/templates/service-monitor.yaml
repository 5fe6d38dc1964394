{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "holdfast.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # The job is "holdfast", whatever the release is called.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: https
      scheme: https
      authorization:
        credentials: { name: {{ quote .Values.serviceMonitor.tokenSecret }}, key: token }
      tlsConfig:
        serverName: {{ include "holdfast.name" . }}.{{ .Release.Namespace }}.svc
        ca:
          configMap: { name: {{ quote .Values.serviceMonitor.caConfigMap }}, key: ca.pem }
{{- end }}
