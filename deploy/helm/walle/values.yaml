# The number of nodes, at least three. Raise it at any time. Before you lower it, drain and drop the last nodes.
replicas: 3

# Replaces "walle" in the names of the objects, so that one release can have several clusters. Never change it later:
# under a new name, the pods get new volumes.
nameOverride: ""

image:
  repository: walle # build it from the Containerfile, and push it to your registry
  tag: latest # quote a tag with a dot: YAML reads 0.10 as the number 0.1
  pullPolicy: IfNotPresent
imagePullSecrets: []

tls:
  # A Secret with ca.crt, tls.crt and tls.key, which all nodes share. Required, unless insecure is true.
  secretName: ""
  # A Secret whose key "password" the role walle gets if it has never had one. It also works with insecure.
  passwordSecretName: ""

# Run without TLS: anyone who can reach a pod can read, write and drop everything. A password protects the ports
# for SQL and metrics, but not the one for other nodes.
insecure: false

storage: # to change the size later, see "Enlarge the volumes" in docs/operations/kubernetes.md
  size: 20Gi
  className: "" # the default class

# What the nodes need before ALTER CLUSTER SET (archive = …).
archive:
  # A Secret whose keys become variables, such as AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION.
  secretName: ""
  # A ReadWriteMany PersistentVolumeClaim that user 900 may write. All pods mount it at /mnt/archive.
  claimName: ""

# An existing ServiceAccount, for a cloud that gives credentials to its pods.
serviceAccountName: ""

# The value is whenUnsatisfiable of a topology spread constraint. DoNotSchedule leaves a pod pending rather than
# share a machine, or use fewer than three zones; for zones, it needs the label topology.kubernetes.io/zone.
spread:
  zones: ScheduleAnyway
  machines: DoNotSchedule

resources: # a node limits its queries to half of the memory limit
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

service:
  type: ClusterIP
  annotations: {}

# More flags of "walle start", such as --repair-after=30m.
extraArgs: []

# Keep it above --drain-time, which is 10 s.
terminationGracePeriodSeconds: 30

# How long a deleted pod keeps running if a stream needs it for its majority because another pod is down.
majorityWaitSeconds: 3600

podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
priorityClassName: ""
