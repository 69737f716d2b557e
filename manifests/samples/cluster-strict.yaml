# Three members for tainted nodes, and for policies that demand labels and limits.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kv
spec:
  replicas: 3
  storage:
    size: 8Gi
  # For everything that the operator creates for the cluster. Running pods get them in place.
  inheritedMetadata:
    labels:
      example.org/team: orders
  podTemplate:
    # For new pods.
    metadata:
      labels:
        example.org/team: orders
    spec:
      tolerations:
        - key: dedicated
          operator: Equal
          value: storage
          effect: NoSchedule
      containers:
        - name: quorate
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 1Gi
  # The Jobs of backups and restores run on the same nodes.
  jobTemplate:
    spec:
      containers:
        - name: transfer
          resources:
            limits:
              memory: 1Gi
