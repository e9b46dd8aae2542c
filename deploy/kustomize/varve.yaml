---
# Source: varve/templates/disruption-budget.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: varve
  labels:
    app.kubernetes.io/name: varve
    app.kubernetes.io/instance: "varve"
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: varve
      app.kubernetes.io/instance: "varve"

---
# Source: varve/templates/services.yaml
# Gives each pod a stable name. The cluster forms only when the voters reach each other, so the
# names must exist before the pods are ready.
apiVersion: v1
kind: Service
metadata:
  name: varve-nodes
  labels:
    app.kubernetes.io/name: varve
    app.kubernetes.io/instance: "varve"
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: varve
    app.kubernetes.io/instance: "varve"
  ports:
    - {name: peer, port: 9093}
    - {name: http, port: 9644}
---
# Source: varve/templates/services.yaml
# Clients connect here first, and then to the pods.
apiVersion: v1
kind: Service
metadata:
  name: varve
  labels:
    app.kubernetes.io/name: varve
    app.kubernetes.io/instance: "varve"
spec:
  selector:
    app.kubernetes.io/name: varve
    app.kubernetes.io/instance: "varve"
  ports:
    - {name: kafka, port: 9092}
    - {name: grpc, port: 9095}

---
# Source: varve/templates/statefulset.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: varve
  labels:
    app.kubernetes.io/name: varve
    app.kubernetes.io/instance: "varve"
spec:
  serviceName: varve-nodes
  replicas: 3
  # No pod gets ready before the other voters run.
  podManagementPolicy: Parallel
  # With that policy a rolling update restarts a pod although another one is down, unless the feature
  # gate MaxUnavailableStatefulSet is on. So update-pods.sh restarts the pods.
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      app.kubernetes.io/name: varve
      app.kubernetes.io/instance: "varve"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: varve
        app.kubernetes.io/instance: "varve"
    spec:
      automountServiceAccountToken: false
      # The variables of a service named varve would look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: varve
                  app.kubernetes.io/instance: "varve"
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: varve
              app.kubernetes.io/instance: "varve"
      containers:
        - name: varve
          image: varve:0.6.0
          # Updates and the disruption budget wait until the replicas of this node are in sync.
          readinessProbe:
            httpGet: {path: "/readyz/replicas?unless-waiting", port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          # This also succeeds while the node recovers its logs or waits for other nodes.
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: peer, containerPort: 9093}
            - {name: grpc, containerPort: 9095}
            - {name: http, containerPort: 9644}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            # Empty unless Kubernetes copies this label from the machine (PodTopologyLabelsAdmission).
            - name: POD_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            # The host name of a pod is its own name, which says nothing about its machine.
            - name: POD_MACHINE
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: VARVE_BROKER_MACHINE
              value: "$(POD_MACHINE)"
            - name: VARVE_BROKER_RACK
              value: "$(POD_ZONE)"
            - name: VARVE_BROKERS
              value: "$(POD_NAME).varve-nodes.$(POD_NAMESPACE).svc.cluster.local:9095"
            - name: VARVE_CONTROLLER_QUORUM_VOTERS
              value: "0@varve-0.varve-nodes.$(POD_NAMESPACE).svc.cluster.local:9093,1@varve-1.varve-nodes.$(POD_NAMESPACE).svc.cluster.local:9093,2@varve-2.varve-nodes.$(POD_NAMESPACE).svc.cluster.local:9093"
            - name: VARVE_GRPC_ADVERTISED_LISTENER
              value: "$(POD_NAME).varve-nodes.$(POD_NAMESPACE).svc.cluster.local:9095"
            - name: VARVE_GRPC_LISTENER
              value: "0.0.0.0:9095"
            - name: VARVE_GRPC_TLS_CERT_FILE
              value: "/etc/varve/server/tls.crt"
            - name: VARVE_GRPC_TLS_CLIENT_CA_FILE
              value: "/etc/varve/server/ca.crt"
            - name: VARVE_GRPC_TLS_KEY_FILE
              value: "/etc/varve/server/tls.key"
            - name: VARVE_HTTP_INSECURE
              value: "true"
            - name: VARVE_HTTP_LISTENER
              value: "0.0.0.0:9644"
            - name: VARVE_KAFKA_ADVERTISED_LISTENERS
              value: "SSL://$(POD_NAME).varve-nodes.$(POD_NAMESPACE).svc.cluster.local:9092"
            - name: VARVE_KAFKA_LISTENERS
              value: "SSL://0.0.0.0:9092"
            - name: VARVE_KAFKA_TLS_CERT_FILE
              value: "/etc/varve/server/tls.crt"
            - name: VARVE_KAFKA_TLS_CLIENT_CA_FILE
              value: "/etc/varve/server/ca.crt"
            - name: VARVE_KAFKA_TLS_KEY_FILE
              value: "/etc/varve/server/tls.key"
            - name: VARVE_NODE_ID
              value: "$(POD_INDEX)"
            - name: VARVE_PEER_ADVERTISED_LISTENER
              value: "$(POD_NAME).varve-nodes.$(POD_NAMESPACE).svc.cluster.local:9093"
            - name: VARVE_PEER_LISTENER
              value: "0.0.0.0:9093"
            - name: VARVE_PEER_TLS_CA_FILE
              value: "/etc/varve/peer/ca.crt"
            - name: VARVE_PEER_TLS_CERT_FILE
              value: "/etc/varve/peer/tls.crt"
            - name: VARVE_PEER_TLS_KEY_FILE
              value: "/etc/varve/peer/tls.key"
            - name: VARVE_TLS_CA
              value: "/etc/varve/server/ca.crt"
            - name: VARVE_TLS_CERT
              value: "/etc/varve/server/tls.crt"
            - name: VARVE_TLS_KEY
              value: "/etc/varve/server/tls.key"
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/varve}
            - {name: peer, mountPath: /etc/varve/peer, readOnly: true}
            - {name: server, mountPath: /etc/varve/server, readOnly: true}
      # The mode is 0440.
      volumes:
        - name: peer
          secret: {secretName: varve-peer, defaultMode: 288}
        - name: server
          secret: {secretName: varve-server, defaultMode: 288}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 100Gi
