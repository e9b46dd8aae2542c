image:
  # Build deploy/Dockerfile, and push it to a registry of yours.
  repository: varve
  # Empty: the appVersion of the chart.
  tag: ""
  # Such as [{name: registry}].
  pullSecrets: []

# Nodes. Before you lower this, run `varve broker drain` with the highest ids, and `varve broker remove` afterwards.
replicas: 3
# So many of the first nodes form the cluster. Later, use `varve quorum add-voter`.
voters: 3

# false: after a change, run deploy/update-pods.sh. true lets Kubernetes restart the pods itself. That is
# safe only with its feature gate MaxUnavailableStatefulSet, which is on by default from 1.37.
rollingUpdate: false

tls:
  # false lets everybody who reaches a pod do anything.
  enabled: true
  # Each secret has tls.crt, tls.key and ca.crt. Give them different authorities.
  peerSecret: varve-peer
  serverSecret: varve-server
  certManager:
    # true lets cert-manager fill and renew these two secrets.
    enabled: false
    # Two issuers with different authorities, each of which provides ca.crt. kind may be ClusterIssuer,
    # and an external issuer also needs its group.
    peerIssuer: { name: "", kind: Issuer }
    serverIssuer: { name: "", kind: Issuer }
    # Further names by which clients reach the nodes, such as that of external.service.
    dnsNames: []

access:
  # true enforces rights, and lets clients log in with passwords and tokens, too. Kafka's clients do that
  # with SASL_SSL at port 9094. It needs tls.enabled and secret. Port 9644 then has TLS, and /metrics
  # needs a login: see podMonitor.loginSecret.
  enabled: false
  # Commands in a pod, the backup and the standby log in as admin. Name no subject of a certificate here
  # unless only you can get one from the clients' issuer.
  superUsers: ["User:admin"]
  # A secret with access.yaml, and with the password files that it names. Its user admin has the password
  # in the key admin.password, without a line end.
  secret: ""
  # true serves the console, with its login.
  console: false
  # true mounts the token and ca.crt of the pods' service account. With them the nodes fetch the keys of
  # Kubernetes' issuer, so that clients can log in as service accounts.
  serviceAccountToken: false

httpApi:
  # true serves JSON over HTTP at port 9096, with the certificates and logins of gRPC. external.service
  # then has that port, too; external.ingress does not.
  enabled: false

# One gRPC address for clients outside Kubernetes. They connect with loadBalanced, or --load-balanced.
external:
  # TLS passes through, so the certificate of serverSecret must have the name that clients use.
  service:
    # LoadBalancer or NodePort. Empty: no such service.
    type: ""
    port: 9095
    # 0: any free one.
    nodePort: 0
    annotations: {}
    # Local keeps the addresses of clients, for rights, quotas and the audit log. Only machines with a
    # pod answer then.
    externalTrafficPolicy: Local
    # Who may reach a LoadBalancer, such as [10.0.0.0/8]. Empty: everybody.
    sourceRanges: []
  # It ends TLS, so clients log in with passwords or tokens. It needs access.enabled.
  ingress:
    # Empty: no ingress.
    host: ""
    # A secret with tls.crt and tls.key for that host.
    tlsSecret: ""
    className: ""
    # These are for ingress-nginx. Any controller must speak gRPC over TLS to the pods, and must limit
    # neither the size nor the duration of a request. Name its pods in the setting grpc.trusted.proxies.
    annotations:
      nginx.ingress.kubernetes.io/backend-protocol: GRPCS
      nginx.ingress.kubernetes.io/proxy-body-size: "0"
      nginx.ingress.kubernetes.io/proxy-read-timeout: "86400"
      nginx.ingress.kubernetes.io/upstream-hash-by: $remote_addr

# These two need the Prometheus Operator. Give them the labels by which your Prometheus selects such
# objects, such as {release: prometheus}.
podMonitor:
  enabled: false
  # With access.enabled: a secret with the keys username and password, of a user that may describe the
  # cluster.
  loginSecret: ""
  labels: {}
# The alerts cover all clusters that a Prometheus scrapes, so enable them in only one release.
prometheusRule:
  enabled: false
  labels: {}

# Further settings of the nodes, such as `log.retention.ms: 3d`. A change counts when the pods are restarted.
settings: {}

storage:
  size: 100Gi
  # Empty: the default class.
  className: ""

# There is no CPU limit, because a throttled node misses its heartbeats.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    memory: 2Gi

# false lets pods share a machine, for trying it out.
onePerMachine: true
nodeSelector: {}
tolerations: []
podAnnotations: {}
# For all pods, also those of the backup and the standby.
podLabels: {}
priorityClassName: ""
clusterDomain: cluster.local

# true starts the pods without their nodes, for commands that need a stopped node.
maintenance: false

# Tiered storage: where topics with remote.storage.enable keep their old records.
tiers:
  # s3://BUCKET/PREFIX. Empty: all records stay on the disks.
  url: ""
  # These three are as for the backup below.
  keySecret: ""
  envSecret: ""
  serviceAccountName: ""

# A continuous backup, in a pod of its own. It logs in as admin, or without access.enabled with the
# certificate of serverSecret.
backup:
  # s3://BUCKET/PREFIX, or a folder below /backups with claimName. Empty: no backup.
  destination: ""
  every: 30s
  # A secret with backup.key, from `varve backup keygen`. Empty: the backups are not encrypted.
  keySecret: ""
  # A secret with variables, such as AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  envSecret: ""
  # A service account with a role for the bucket, in place of those keys.
  serviceAccountName: ""
  # A PersistentVolumeClaim, which is mounted at /backups.
  claimName: ""
  resources:
    requests:
      cpu: 250m
      memory: 1Gi
    limits:
      memory: 1Gi

# Makes a new cluster the standby of another site. To promote it, run
#   kubectl exec deploy/RELEASE-standby -- varve backup restore SOURCE --promote
# Then clear source, and set a new backup.destination. With access.enabled, give it the admin.password of the
# other site, whose users arrive with the promotion.
standby:
  # The backup.destination of the other site. Empty: an ordinary cluster.
  source: ""
  # These four are as for the backup above.
  keySecret: ""
  envSecret: ""
  serviceAccountName: ""
  claimName: ""
  resources:
    requests:
      cpu: 250m
      memory: 1Gi
    limits:
      memory: 2Gi
