metadata:
  name: kv-restore-DIGEST
  namespace: data
  labels:
    app.kubernetes.io/name: quorate-transfer
    app.kubernetes.io/instance: kv
    app.kubernetes.io/managed-by: quorate-operator
    quorate.io/cluster: kv
    velero.io/exclude-from-backup: "true"
  ownerReferences:
    - apiVersion: quorate.io/v1alpha1
      kind: QuorateCluster
      name: kv
      uid: UID
      controller: true
      blockOwnerDeletion: true
  generation: 1
spec:
  activeDeadlineSeconds: 21600
  backoffLimit: 3
  ttlSecondsAfterFinished: 300
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      - action: FailJob
        onExitCodes:
          containerName: transfer
          operator: In
          values:
            - 2
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-transfer
        app.kubernetes.io/instance: kv
        app.kubernetes.io/managed-by: quorate-operator
        quorate.io/cluster: kv
        velero.io/exclude-from-backup: "true"
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: transfer
          image: example.org/quorate:1.4.2
          imagePullPolicy: IfNotPresent
          command:
            - quorate-operator
          args:
            - transfer
            - restore
            - --data-dir=/var/lib/quorate/data
            - --nonce=NONCE
            - --member=kv-0
            - --initial-cluster=kv-0=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --initial-cluster-token=data/kv#NONCE
            - --peer-urls=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --incarnation=1
            - --follow=etcd
            - --endpoints=http://10.1.0.1:2379
            - --result=/dev/termination-log
          env: []
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorate
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-kv-0
---
metadata:
  name: kv-build-DIGEST
  namespace: data
  labels:
    app.kubernetes.io/name: quorate-transfer
    app.kubernetes.io/instance: kv
    app.kubernetes.io/managed-by: quorate-operator
    quorate.io/cluster: kv
    velero.io/exclude-from-backup: "true"
  ownerReferences:
    - apiVersion: quorate.io/v1alpha1
      kind: QuorateCluster
      name: kv
      uid: UID
      controller: true
      blockOwnerDeletion: true
  generation: 1
spec:
  activeDeadlineSeconds: 21600
  backoffLimit: 3
  ttlSecondsAfterFinished: 300
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      - action: FailJob
        onExitCodes:
          containerName: transfer
          operator: In
          values:
            - 2
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-transfer
        app.kubernetes.io/instance: kv
        app.kubernetes.io/managed-by: quorate-operator
        quorate.io/cluster: kv
        velero.io/exclude-from-backup: "true"
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: transfer
          image: example.org/quorate:1.4.2
          imagePullPolicy: IfNotPresent
          command:
            - quorate-operator
          args:
            - transfer
            - restore
            - --build-only
            - --data-dir=/var/lib/quorate/data
            - --nonce=NONCE
            - --in-place
            - --member=kv-0
            - --initial-cluster=kv-0=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --initial-cluster-token=data/kv#NONCE
            - --peer-urls=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --incarnation=2
            - --follow=etcd
            - --endpoints=http://10.1.0.1:2379
            - --cluster-id=feed
            - --result=/dev/termination-log
          env: []
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorate
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-kv-0
---
metadata:
  name: kv-restore-DIGEST
  namespace: data
  labels:
    app.kubernetes.io/name: quorate-transfer
    app.kubernetes.io/instance: kv
    app.kubernetes.io/managed-by: quorate-operator
    quorate.io/cluster: kv
    velero.io/exclude-from-backup: "true"
  ownerReferences:
    - apiVersion: quorate.io/v1alpha1
      kind: QuorateCluster
      name: kv
      uid: UID
      controller: true
      blockOwnerDeletion: true
  generation: 1
spec:
  activeDeadlineSeconds: 21600
  backoffLimit: 3
  ttlSecondsAfterFinished: 86400
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
            status: "True"
      - action: FailJob
        onExitCodes:
          containerName: transfer
          operator: In
          values:
            - 2
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-transfer
        app.kubernetes.io/instance: kv
        app.kubernetes.io/managed-by: quorate-operator
        quorate.io/cluster: kv
        velero.io/exclude-from-backup: "true"
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: transfer
          image: example.org/quorate:1.4.2
          imagePullPolicy: IfNotPresent
          command:
            - quorate-operator
          args:
            - transfer
            - replace
            - --data-dir=/var/lib/quorate/data
            - --nonce=NONCE
            - --in-place
            - --member=kv-0
            - --initial-cluster=kv-0=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --initial-cluster-token=data/kv#NONCE
            - --peer-urls=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --incarnation=2
            - --result=/dev/termination-log
          env: []
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: data
              mountPath: /var/lib/quorate
      volumes:
        - name: data
          persistentVolumeClaim:
            claimName: data-kv-0
