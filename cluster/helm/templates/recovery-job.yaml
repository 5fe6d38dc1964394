{{- with .Values.recovery }}
{{- if .survivor }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .survivor }}-{{ if .clusterId }}recover{{ else }}inspect{{ end }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" $ | nindent 4 }}
spec:
  # The command changes nothing and fails while the survivor's pod is still running.
  backoffLimit: 4
  template:
    spec:
      {{- include "holdfast.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - {{- include "holdfast.container" $ | nindent 10 }}
          {{- if .clusterId }}
          args: [cluster, force-new-cluster, --data-dir=/var/lib/holdfast, {{ print "--yes-i-typed=" .clusterId | quote }}]
          {{- else }}
          args: [cluster, inspect, --data-dir=/var/lib/holdfast]
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-{{ .survivor }} }
        - name: tmp
          emptyDir: {}
{{- end }}
{{- end }}
