# docs/operate/kubernetes.md explains these values.

image:
  # Required: where you pushed the image that cluster/container builds.
  repository: ""
  # The chart's appVersion by default.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Both appear in ARNs, and cannot change after the first start.
region: us-east-1
account: "000000000000"

# Voters: 3 or 5.
replicas: 3

# A Secret of your own, with the keys "cluster-secret" and, depending on seal.type, "unseal-key" or
# "passphrase". Required with tools that only render the chart. By default the chart generates one.
existingSecret: ""

seal:
  # keyFile, passphrase or program.
  type: keyFile
  # For program: the key program and its arguments, such as "holdfast-aws-kms --key-id …".
  program: ""

bootstrap:
  # After this time (ISO 8601), empty pods never create or restore a region. With a generated
  # Secret the default is 24 hours after "helm install"; with existingSecret there is no default.
  until: ""
  # A backup or an S3 prefix to restore when every volume is empty.
  restoreFrom: ""
  # The ID of a lost cluster. Empty pods then start without the newest backup that it left.
  replaces: ""

# After a majority of the volumes is lost: stops all pods and runs a Job on one pod's volume.
recovery:
  # The pod whose volume survived, such as holdfast-2. The Job prints its cluster ID.
  survivor: ""
  # With that ID, the Job makes the survivor the only member of a new cluster.
  clusterId: ""

# Lets "helm upgrade" proceed while the region cannot spare a voter.
upgradeWhileDegraded: false
# A pod that the quorum needs keeps running for nearly this long after it is told to stop.
terminationGracePeriodSeconds: 900

persistence:
  size: 10Gi
  storageClass: ""

backup:
  enabled: true
  # s3://bucket/prefix. By default, the backup volume.
  to: ""
  every: 6h
  keep: 28
  # Also archive the audit log in backup.to, if that is set. settings.audit.archive.to overrides it.
  auditArchive: true
  # Each pod gets a second volume for the backups that it takes as the leader. Kubernetes does not
  # allow these settings to change after the installation.
  volume:
    enabled: true
    size: 10Gi
    storageClass: ""
    # One ReadWriteMany claim for all pods instead.
    existingClaim: ""

tls:
  # A kubernetes.io/tls Secret to present to clients instead of the region's own certificate.
  existingSecret: ""
# Further names that clients use, such as a load balancer's.
hostNames: []

# Further keys of docs/reference/configuration.md, such as limits, audit, rotation and logLevel.
settings: {}

service:
  type: ClusterIP
  annotations: {}
clusterDomain: cluster.local
# "::" in an IPv6 cluster.
listenAddress: 0.0.0.0

# required: one pod for each Kubernetes node. preferred: for a test cluster with fewer nodes.
antiAffinity: required
# preferred: spread the pods over zones where possible. required: leave a pod pending rather than put
# half of the voters into one zone, which needs three zones.
zoneSpread: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

resources:
  requests: { cpu: 500m, memory: 512Mi }
  limits: { memory: 1Gi }

# On OpenShift, set the three IDs to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }

# An existing service account, for a key program that uses the cloud's workload identity.
serviceAccountName: ""
# For credentials of S3 or of a key program, and files that settings refer to.
env: []
envFrom: []
extraVolumes: []
extraVolumeMounts: []

serviceMonitor:
  enabled: false
  labels: {}
  # A Secret whose key "token" is any principal's token.
  tokenSecret: holdfast-metrics
  # A ConfigMap whose key "ca.pem" is the CA of the certificate that clients see.
  caConfigMap: holdfast-ca
