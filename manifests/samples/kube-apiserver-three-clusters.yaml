# One kube-apiserver that keeps events, leases, and everything else in three clusters, sized for 10,000 nodes as in
# docs/reference/control-plane-sizes.md.
# docs/kubernetes-applications.md creates the Secrets. kube-apiserver has one CA file and one certificate for all of its stores, so
# the clusters share a CA for clients. Between members, each keeps its own.
---
# Everything but events and leases, including custom resources.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kube-main
spec:
  replicas: 3
  storage:
    size: 49Gi
  server:
    quotaBackend: 12Gi
  unsafe:
    compactBeyondRetention: true # kube-apiserver needs writes more than history
  tls:
    client:
      issuer:
        secretRef:
          name: kube-stores-tls
      trustedCAs:
        - issuer: {} # it signs kube-apiserver's certificate too, and nothing else
  podTemplate:
    spec:
      containers:
        - name: quorate
          resources:
            requests:
              cpu: "2"
              memory: 4Gi
            limits:
              memory: 4Gi
---
# Events, which expire after an hour.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kube-events
spec:
  replicas: 3
  storage:
    size: 9Gi
  server:
    quotaBackend: 2Gi
  unsafe:
    compactBeyondRetention: true # kube-apiserver needs writes more than history
  tls:
    client:
      issuer:
        secretRef:
          name: kube-stores-tls
      trustedCAs:
        - issuer: {} # it signs kube-apiserver's certificate too, and nothing else
  podTemplate:
    spec:
      containers:
        - name: quorate
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
            limits:
              memory: 1Gi
---
# Heartbeats of nodes, and leader elections.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kube-leases
spec:
  replicas: 3
  storage:
    size: 9Gi
  server:
    quotaBackend: 2Gi
  unsafe:
    compactBeyondRetention: true # kube-apiserver needs writes more than history
  tls:
    client:
      issuer:
        secretRef:
          name: kube-stores-tls
      trustedCAs:
        - issuer: {} # it signs kube-apiserver's certificate too, and nothing else
  podTemplate:
    spec:
      containers:
        - name: quorate
          resources:
            requests:
              cpu: "1"
              memory: 1Gi
            limits:
              memory: 1Gi
---
# Add your own serving certificate, authentication, resources, and Service.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kube-apiserver
spec:
  selector:
    matchLabels:
      app: kube-apiserver
  template:
    metadata:
      labels:
        app: kube-apiserver
    spec:
      automountServiceAccountToken: false
      containers:
        - name: kube-apiserver
          image: registry.k8s.io/kube-apiserver:v1.37.3
          command:
            - kube-apiserver
            - --etcd-servers=https://kube-main-client.default.svc:2379
            # /events covers the group events.k8s.io too, which kube-apiserver stores with the core group.
            - --etcd-servers-overrides=/events#https://kube-events-client.default.svc:2379
            - --etcd-servers-overrides=coordination.k8s.io/leases#https://kube-leases-client.default.svc:2379
            - --etcd-cafile=/etc/kube-apiserver/ca.crt
            - --etcd-certfile=/etc/kube-apiserver/tls.crt
            - --etcd-keyfile=/etc/kube-apiserver/tls.key
            # Each cluster compacts its own history (server.autoCompaction).
            - --etcd-compaction-interval=0
            - --authorization-mode=RBAC
            - --service-cluster-ip-range=10.96.0.0/16
            - --service-account-issuer=https://kubernetes.default.svc
            - --service-account-key-file=/etc/kube-apiserver/sa.key
            - --service-account-signing-key-file=/etc/kube-apiserver/sa.key
          # The health checks cover every store. Without the exclusions, an outage of the first override, the events, would take
          # kube-apiserver down with it. A restart does not help with any store.
          readinessProbe:
            httpGet:
              scheme: HTTPS
              port: 6443
              path: /readyz?exclude=etcd-override-0&exclude=etcd-override-readiness-0
          livenessProbe:
            initialDelaySeconds: 60
            httpGet:
              scheme: HTTPS
              port: 6443
              path: /livez?exclude=etcd
          volumeMounts:
            - name: keys
              mountPath: /etc/kube-apiserver
              readOnly: true
      volumes:
        - name: keys
          secret:
            secretName: kube-apiserver
