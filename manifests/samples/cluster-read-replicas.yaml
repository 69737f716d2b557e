# Members that answer reads for the cluster kv. They take no writes.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kv-read
spec:
  replicas: 3
  storage:
    size: 8Gi # as in kv; if kv sets server.quotaBackend, copy that too
  follow:
    cluster:
      clusterRef:
        name: kv
      maxStaleness: 5s
