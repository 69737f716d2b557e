# One member without TLS, for development: there is no second copy, and any client in the network can read the data.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: dev
spec:
  replicas: 1
  storage:
    size: 1Gi
    retention:
      onDelete: Delete
  unsafe:
    plaintext: true
