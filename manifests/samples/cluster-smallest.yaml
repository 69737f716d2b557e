# A minimal spec: three members with TLS, certificates from the operator, and automatic repair.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kv
spec:
  replicas: 3
  storage:
    size: 8Gi
