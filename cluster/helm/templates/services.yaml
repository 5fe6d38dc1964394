apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7400, targetPort: grpc, appProtocol: tls }
    - { name: https, port: 7401, targetPort: https, appProtocol: https }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.name" . }}-peers
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # No pod is ready before the pods have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7400, targetPort: grpc, appProtocol: tls }
    - { name: https, port: 7401, targetPort: https, appProtocol: https }
    - { name: raft, port: 7402, targetPort: raft, appProtocol: tls }
    - { name: region, port: 7403, targetPort: region, appProtocol: tls }
