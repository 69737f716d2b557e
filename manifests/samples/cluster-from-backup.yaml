# A new cluster that starts with the data of a backup.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: kv-copy
spec:
  replicas: 3
  storage:
    size: 8Gi
  server:
    quotaBackend: 1792Mi # a restore needs a volume of four times the quota plus 1Gi; raise both for a larger backup
  bootstrap:
    restoreFrom:
      backupRef:
        name: kv-before-upgrade
