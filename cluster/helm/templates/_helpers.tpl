{{/* Short enough for the suffixes of pods, revision labels and Jobs. */}}
{{- define "holdfast.name" -}}
{{- $name := ternary .Release.Name (printf "%s-holdfast" .Release.Name) (contains "holdfast" .Release.Name) -}}
{{- if gt (len $name) 50 }}{{ fail "The release name is too long: use at most 41 characters." }}{{ end -}}
{{- $name -}}
{{- end }}

{{- define "holdfast.selector" -}}
app.kubernetes.io/name: holdfast
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "holdfast.secretName" -}}
{{ .Values.existingSecret | default (include "holdfast.name" .) }}
{{- end }}

{{/* A pod's stable name is POD.<this>. */}}
{{- define "holdfast.peerDomain" -}}
{{ include "holdfast.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* What the nodes' pods and the recovery Job's have in common. */}}
{{- define "holdfast.pod" -}}
automountServiceAccountToken: false
# A Service named holdfast would otherwise set HOLDFAST_… variables, which are flags.
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $key := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{- define "holdfast.container" -}}
name: holdfast
image: {{ printf "%s:%s" (required "Set image.repository to where you pushed the image; see docs/operate/containers.md." .Values.image.repository) (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* Takes the claim's name and its values. */}}
{{- define "holdfast.claim" -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: {{ .name }} }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: {{ .values.size }} } }
  {{- with .values.storageClass }}
  storageClassName: {{ quote . }}
  {{- end }}
{{- end }}
