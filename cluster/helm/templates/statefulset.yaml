{{- $name := include "holdfast.name" . }}
{{- $domain := include "holdfast.peerDomain" . }}
{{- $service := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $backup := .Values.backup }}
{{- $members := list }}
{{- range $ordinal := until (int .Values.replicas) }}
{{- $members = append $members (printf "%s-%d.%s" $name $ordinal $domain) }}
{{- end }}
{{- if and $backup.enabled (not $backup.to) (not $backup.volume.enabled) }}
{{- fail "Backups have no destination: set backup.to, backup.volume.enabled=true or backup.enabled=false." }}
{{- end }}
{{- /* With Parallel pods, Kubernetes replaces the last pod even while an earlier one is down. */}}
{{- if and .Release.IsUpgrade (not .Values.upgradeWhileDegraded) }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $ready := dig "status" "readyReplicas" 0 $live | int }}
{{- $wanted := dig "spec" "replicas" 0 $live | int }}
{{- if eq $ready (int (add1 (div $wanted 2))) }}
{{- fail (printf "Only %d of %d pods are ready, so restarting another would stop the region. Repair it first; or, if this upgrade is the repair, set upgradeWhileDegraded=true." $ready $wanted) }}
{{- end }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "holdfast.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ if .Values.recovery.survivor }}0{{ else }}{{ .Values.replicas }}{{ end }}
  # No pod becomes ready alone, so none may wait for another.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate }
  selector:
    matchLabels: {{- include "holdfast.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (include "holdfast.labels" . | fromYaml) .Values.podLabels | toYaml | nindent 8 }}
      annotations: {{- merge (dict "checksum/settings" (toJson .Values.settings | sha256sum)) .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "holdfast.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      affinity:
        podAntiAffinity:
          {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "holdfast.selector" . | fromYaml)) }}
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution: {{- list (dict "weight" 100 "podAffinityTerm" $term) | toYaml | nindent 12 }}
          {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "holdfast.selector" . | nindent 14 }}
        {{- /* After --reuse-values from an older chart, zoneSpread is absent. */}}
        {{- if eq (.Values.zoneSpread | default "preferred") "required" }}
        # No zone may hold half of the voters. With this minDomains, the scheduler always compares a
        # zone with an empty one, so maxSkew is simply the most pods that a zone may have. A skew of
        # 1 would keep the second of a zone's two voters from restarting while another zone is lost.
        - maxSkew: {{ div .Values.replicas 2 }}
          minDomains: {{ .Values.replicas }}
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- include "holdfast.selector" . | nindent 14 }}
        {{- end }}
      containers:
        - {{- include "holdfast.container" . | nindent 10 }}
          args:
            - server
            - auto
            - --data-dir=/var/lib/holdfast
            - --region={{ .Values.region }}
            - --account={{ .Values.account }}
            - {{ print "--listen=" .Values.listenAddress | quote }}
            - --advertise=$(POD_NAME).{{ $domain }}
            - --members={{ join "," $members }}
            - --cluster-secret-file=/etc/holdfast/secret/cluster-secret
            - --settings=/etc/holdfast/settings/settings.json
            - --stop-wait={{ sub .Values.terminationGracePeriodSeconds 20 }}
            - {{ concat (list $name (printf "%s.%s" $name .Release.Namespace) $service (printf "%s.%s" $service .Values.clusterDomain)) .Values.hostNames | join "," | print "--host-name=" | quote }}
            {{- if eq .Values.seal.type "keyFile" }}
            - --key-file=/etc/holdfast/secret/unseal-key
            {{- else if eq .Values.seal.type "passphrase" }}
            - --passphrase-file=/etc/holdfast/secret/passphrase
            {{- else }}
            - {{ required "seal.type=program needs seal.program." .Values.seal.program | print "--key-program=" | quote }}
            {{- end }}
            {{- if $backup.enabled }}
            - {{ $backup.to | default "/var/backups/holdfast" | print "--backup-to=" | quote }}
            - --backup-every={{ $backup.every }}
            - --backup-keep={{ $backup.keep }}
            {{- else if not (dig "backup" "to" "" .Values.settings) }}
            - --no-backups
            {{- end }}
            {{- /* After --reuse-values from an older chart, auditArchive is absent. */}}
            {{- if and $backup.enabled $backup.to (dig "auditArchive" true $backup) (not (dig "audit" "archive" "to" "" .Values.settings)) }}
            - {{ print "--audit-archive=" $backup.to | quote }}
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - --tls-cert=/etc/holdfast/tls/tls.crt
            - --tls-key=/etc/holdfast/tls/tls.key
            {{- end }}
            {{- with .Values.bootstrap.until }}
            - {{ print "--bootstrap-until=" . | quote }}
            {{- end }}
            {{- with .Values.bootstrap.restoreFrom }}
            - {{ print "--restore-from=" . | quote }}
            {{- end }}
            {{- with .Values.bootstrap.replaces }}
            - {{ print "--replaces=" . | quote }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IP
              valueFrom: { fieldRef: { fieldPath: status.podIP } }
            # Kubernetes copies this label from the machine when it schedules the pod.
            - name: HOLDFAST_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            - name: HOLDFAST_BOOTSTRAP_UNTIL
              valueFrom:
                secretKeyRef: { name: {{ include "holdfast.secretName" . | quote }}, key: bootstrap-until, optional: true }
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - { name: grpc, containerPort: 7400 }
            - { name: https, containerPort: 7401 }
            - { name: raft, containerPort: 7402 }
            - { name: region, containerPort: 7403 }
          # An empty pod opens this port only when it has joined. Restarting it then is harmless.
          startupProbe:
            httpGet: { scheme: HTTPS, port: https, path: /healthz }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 900
          # Not readiness: restarting pods does not bring back a quorum.
          livenessProbe:
            httpGet: { scheme: HTTPS, port: https, path: /healthz }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 20
          # Only a voter that has caught up lets a rollout or an eviction move on to the next pod.
          readinessProbe:
            httpGet: { scheme: HTTPS, port: https, path: /readyz/voter }
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 3
          volumeMounts:
            - { name: data, mountPath: /var/lib/holdfast }
            - { name: secret, mountPath: /etc/holdfast/secret, readOnly: true }
            - { name: settings, mountPath: /etc/holdfast/settings, readOnly: true }
            - { name: tmp, mountPath: /tmp }
            {{- if $backup.volume.enabled }}
            - { name: backups, mountPath: /var/backups/holdfast }
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /etc/holdfast/tls, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        # 288 is mode 0440.
        - name: secret
          secret: { secretName: {{ include "holdfast.secretName" . | quote }}, defaultMode: 288 }
        - name: settings
          configMap: { name: {{ $name }} }
        - name: tmp
          emptyDir: {}
        {{- if and $backup.volume.enabled $backup.volume.existingClaim }}
        - name: backups
          persistentVolumeClaim: { claimName: {{ quote $backup.volume.existingClaim }} }
        {{- end }}
        {{- with .Values.tls.existingSecret }}
        - name: tls
          secret: { secretName: {{ quote . }}, defaultMode: 288 }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - {{- include "holdfast.claim" (dict "name" "data" "values" .Values.persistence) | nindent 6 }}
    {{- if and $backup.volume.enabled (not $backup.volume.existingClaim) }}
    - {{- include "holdfast.claim" (dict "name" "backups" "values" $backup.volume) | nindent 6 }}
    {{- end }}
