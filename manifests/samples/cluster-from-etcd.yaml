# A new cluster that copies a running etcd and follows it, until "kubectl quorate switch moved".
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: moved
spec:
  replicas: 3
  storage:
    size: 8Gi # the quota is 40% of this; raise it if etcd may hold more
  follow:
    etcd:
      endpoints:
        - https://10.0.0.5:2379
        - https://10.0.0.6:2379
        - https://10.0.0.7:2379
      tlsSecretRef:
        name: old-etcd
