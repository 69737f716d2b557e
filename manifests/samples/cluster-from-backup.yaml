# A new cluster that starts with the data of a backup.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kv-copy
spec:
  replicas: 3
  storage:
    size: 8Gi # at least as much as the original has
  bootstrap:
    restoreFrom:
      backupRef:
        name: kv-before-upgrade
