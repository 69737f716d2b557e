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
              - matchFields:
                  - key: metadata.name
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
            - --store=claim
            - --claim-root=/mnt/backups
            - --key=kv.db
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
              - matchFields:
                  - key: metadata.name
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
            - quorate-operator
          args:
            - transfer
            - verify
            - --store=claim
            - --claim-root=/mnt/backups
            - --key=kv.db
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
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: shelf
            readOnly: true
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
          image: example.org/quorate:1.3.0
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
            - --store=claim
            - --claim-root=/mnt/backups
            - --key=kv.db
            - --quorate=sh -c eval	"$RAISE_REVISION" quorate
            - --result=/dev/termination-log
          env:
            - name: MIN_REVISION
              value: REVISION
            - name: RAISE_REVISION
              value: >-
                built=$(quorate "$@") || exit

                revision=${built##*'"revision":'}

                revision=${revision%%[!0-9]*}

                if [ "$revision" -ge "$MIN_REVISION" ]; then echo "$built";
                exit; fi

                for word; do case $word in --data-dir=*) rm -r "${word#*=}" ||
                exit;; esac; done

                exec quorate "$@" --bump-revision=$((MIN_REVISION - revision +
                1000000000))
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
            - name: backups
              mountPath: /mnt/backups
              readOnly: true
            - name: data
              mountPath: /var/lib/quorate
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: shelf
            readOnly: true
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
          image: example.org/quorate:1.3.0
          imagePullPolicy: IfNotPresent
          command:
            - quorate-operator
          args:
            - transfer
            - restore
            - --data-dir=/var/lib/quorate/data
            - --nonce=NONCE
            - --in-place
            - --member=kv-0
            - --initial-cluster=kv-0=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --initial-cluster-token=data/kv#NONCE
            - --peer-urls=http://kv-0.kv-peers.data.svc.cluster.local:2380
            - --incarnation=2
            - --store=claim
            - --claim-root=/mnt/backups
            - --key=kv.db
            - --quorate=sh -c eval	"$RAISE_REVISION" quorate
            - --result=/dev/termination-log
          env:
            - name: MIN_REVISION
              value: REVISION
            - name: RAISE_REVISION
              value: >-
                built=$(quorate "$@") || exit

                revision=${built##*'"revision":'}

                revision=${revision%%[!0-9]*}

                if [ "$revision" -ge "$MIN_REVISION" ]; then echo "$built";
                exit; fi

                for word; do case $word in --data-dir=*) rm -r "${word#*=}" ||
                exit;; esac; done

                exec quorate "$@" --bump-revision=$((MIN_REVISION - revision +
                1000000000))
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
            - name: backups
              mountPath: /mnt/backups
              readOnly: true
            - name: data
              mountPath: /var/lib/quorate
      volumes:
        - name: backups
          persistentVolumeClaim:
            claimName: shelf
            readOnly: true
        - name: data
          persistentVolumeClaim:
            claimName: data-kv-0
