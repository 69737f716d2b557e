# Five members on separate nodes and in separate zones, updates only on Saturday night, certificates from cert-manager.
# Every change is archived in the QuorateBackupStore prod-s3. After a disaster, this manifest brings the data back.
apiVersion: quorate.io/v1alpha1
kind: QuorateCluster
metadata:
  name: orders
spec:
  replicas: 5
  version: 0.6.0
  layoutRevision: v3
  storage:
    size: 65Gi # four times the quota plus 1Gi, so that a full cluster can restore its own backup
    storageClassName: fast
    retention:
      onScaleIn: Delete
      onDelete: Retain
  server:
    quotaBackend: 16Gi # without it, the cluster would get a higher quota after a disaster
    autoCompaction:
      mode: Periodic
      retention: 10m
    extraArgs:
      snapshot-catchup-entries: "20000"
  tls:
    client:
      mode: Mutual
      issuer:
        certManager:
          issuerRef:
            name: company
            kind: ClusterIssuer
      extraNames:
        - orders.example.com
  auth:
    rootSecretRef:
      name: orders-root
  archive:
    storeRef:
      name: prod-s3
  bootstrap:
    restoreNewest:
      backups:
        storeRef:
          name: prod-s3
        path: orders/
  scheduling:
    hosts: Required
    zones: Required
  podTemplate:
    metadata:
      labels:
        team: orders
    spec:
      nodeSelector:
        disk: nvme
      tolerations:
        - key: dedicated
          operator: Equal
          value: storage
          effect: NoSchedule
      containers:
        - name: quorate
          resources:
            requests:
              cpu: "2"
              memory: 4Gi
            limits:
              memory: 4Gi
  update:
    strategy: Automatic
    windows:
      - Sat 22:00-06:00
    timeZone: Europe/Berlin
  repair:
    notReadyAfter: 10m
  clientService:
    trafficDistribution: PreferClose
  monitoring:
    labels:
      release: prometheus
