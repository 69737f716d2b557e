# A new cluster that copies a running etcd and follows it, until "kubectl quorate switch moved".
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: moved
spec:
  replicas: 3
  storage:
    size: 8Gi
  server:
    quotaBackend: 1792Mi # a restore needs a volume of four times the quota plus 1Gi; raise both if etcd may hold more
  follow:
    etcd:
      endpoints:
        - https://10.0.0.5:2379
        - https://10.0.0.6:2379
        - https://10.0.0.7:2379
      tlsSecretRef:
        name: old-etcd
