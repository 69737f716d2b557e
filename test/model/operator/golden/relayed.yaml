metadata:
  name: kv-check-DIGEST
  namespace: data
  labels:
    app.kubernetes.io/name: quorate-transfer
    app.kubernetes.io/instance: kv
    app.kubernetes.io/managed-by: quorate-operator
    quorate.io/cluster: kv
    velero.io/exclude-from-backup: "true"
    quorate.io/claim: 0fc3b09a30484c6c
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
  ttlSecondsAfterFinished: 600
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
        quorate.io/claim: 0fc3b09a30484c6c
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  quorate.io/claim: 0fc3b09a30484c6c
              topologyKey: kubernetes.io/hostname
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  - key: kubernetes.io/hostname
                    operator: In
                    values:
                      - node-kv-0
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
          image: example.org/quorate:1.3.0
          imagePullPolicy: IfNotPresent
          command:
            - node
            - /mnt/operator/quorate/node/bin/quorate-operator.js
          args:
            - transfer
            - verify
            - --check-program
            - --store=claim
            - --claim-root=/mnt/backups
            - --path=data
            - --cluster=kv
            - --result=/dev/termination-log
          env: []
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: backups
              mountPath: /mnt/backups
              readOnly: true
            - name: quorate-operator
              mountPath: /mnt/operator
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: shelf
            readOnly: true
        - name: quorate-operator
          emptyDir:
            sizeLimit: 1Gi
      initContainers:
        - name: copy-operator
          image: example.org/quorate:1.4.2
          imagePullPolicy: IfNotPresent
          command:
            - cp
          args:
            - -Rf
            - /opt/quorate
            - /mnt/operator
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: quorate-operator
              mountPath: /mnt/operator
---
metadata:
  name: kv-relay-DIGEST
  namespace: data
  labels:
    app.kubernetes.io/name: quorate-transfer
    app.kubernetes.io/instance: kv
    app.kubernetes.io/managed-by: quorate-operator
    quorate.io/cluster: kv
    velero.io/exclude-from-backup: "true"
    quorate.io/claim: 0fc3b09a30484c6c
  ownerReferences:
    - apiVersion: quorate.io/v1alpha1
      kind: QuorateCluster
      name: kv
      uid: UID
      controller: true
      blockOwnerDeletion: true
  generation: 1
spec:
  activeDeadlineSeconds: 43200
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
        quorate.io/claim: 0fc3b09a30484c6c
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  quorate.io/claim: 0fc3b09a30484c6c
              topologyKey: kubernetes.io/hostname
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
            - relay
            - --port=8443
            - --store=claim
            - --claim-root=/mnt/backups
            - --relay-key-file=/etc/quorate/relay/key
            - --result=/dev/termination-log
          env: []
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: backups
              mountPath: /mnt/backups
              readOnly: true
            - name: relay
              mountPath: /etc/quorate/relay
              readOnly: true
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: shelf
            readOnly: true
        - name: relay
          secret:
            secretName: kv-relay-DIGEST
            defaultMode: 288
---
metadata:
  name: kv-check-DIGEST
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
  ttlSecondsAfterFinished: 600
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
          image: example.org/quorate:1.3.0
          imagePullPolicy: IfNotPresent
          command:
            - node
            - /mnt/operator/quorate/node/bin/quorate-operator.js
          args:
            - transfer
            - verify
            - --check-program
            - --relay=kv-relay-DIGEST.data.svc:8443
            - --relay-key-file=/etc/quorate/relay/key
            - --path=data
            - --cluster=kv
            - --result=/dev/termination-log
          env: []
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          terminationMessagePath: /dev/termination-log
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - name: relay
              mountPath: /etc/quorate/relay
              readOnly: true
            - name: quorate-operator
              mountPath: /mnt/operator
      volumes:
        - name: relay
          secret:
            secretName: kv-relay-DIGEST
            defaultMode: 288
        - name: quorate-operator
          emptyDir:
            sizeLimit: 1Gi
      initContainers:
        - name: copy-operator
          image: example.org/quorate:1.4.2
          imagePullPolicy: IfNotPresent
          command:
            - cp
          args:
            - -Rf
            - /opt/quorate
            - /mnt/operator
          resources:
            requests:
              cpu: 100m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop:
                - ALL
          volumeMounts:
            - name: quorate-operator
              mountPath: /mnt/operator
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
          image: example.org/quorate:1.3.0
          imagePullPolicy: IfNotPresent
          command:
            - node
            - /mnt/operator/quorate/node/bin/quorate-operator.js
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
            - --relay=kv-relay-DIGEST.data.svc:8443
            - --relay-key-file=/etc/quorate/relay/key
            - --path=data
            - --cluster=kv
            - --raise-to=REVISION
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
            - name: relay
              mountPath: /etc/quorate/relay
              readOnly: true
            - name: data
              mountPath: /var/lib/quorate
            - name: quorate-operator
              mountPath: /mnt/operator
      volumes:
        - name: relay
          secret:
            secretName: kv-relay-DIGEST
            defaultMode: 288
        - name: data
          persistentVolumeClaim:
            claimName: data-kv-0
        - name: quorate-operator
          emptyDir:
            sizeLimit: 1Gi
      initContainers:
        - name: copy-operator
          image: example.org/quorate:1.4.2
          imagePullPolicy: IfNotPresent
          command:
            - cp
          args:
            - -Rf
            - /opt/quorate
            - /mnt/operator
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
          volumeMounts:
            - name: quorate-operator
              mountPath: /mnt/operator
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
