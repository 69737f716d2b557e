# Generated from charts/quorate-operator by `npm run generate`.
# No image is published under the default name, and none is pulled: replace it as docs/kubernetes.md shows.
# Checksum of the templates: 687bdf34c598cd38
apiVersion: v1
kind: Namespace
metadata:
  name: quorate-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate-operator
  namespace: quorate-system
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate-operator
      app.kubernetes.io/instance: quorate-operator
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorate-operator
  namespace: quorate-system
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
automountServiceAccountToken: false
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/component: crd
    app.kubernetes.io/name: quorate
  name: quoratebackups.quorate.io
spec:
  group: quorate.io
  names:
    categories:
      - quorate
    kind: QuorateBackup
    listKind: QuorateBackupList
    plural: quoratebackups
    shortNames:
      - qb
    singular: quoratebackup
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: The cluster to back up.
          jsonPath: .spec.clusterRef.name
          name: Cluster
          type: string
        - description: Current phase.
          jsonPath: .status.phase
          name: Phase
          type: string
        - description: Revision of the snapshot.
          jsonPath: .status.revision
          name: Revision
          type: integer
        - description: Size of the stored file.
          jsonPath: .status.storedSize
          name: Size
          type: string
        - description: Time since the object was created.
          jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - description: Location of the snapshot.
          jsonPath: .status.uri
          name: URI
          priority: 1
          type: string
        - description: What the object is waiting for, or why it failed.
          jsonPath: .status.message
          name: Message
          priority: 1
          type: string
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: A single snapshot of a cluster, in an object store or on a volume. A backup is kept when its cluster is deleted.
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              description: What to back up, and where to store it. Cannot be updated.
              properties:
                activeDeadlineSeconds:
                  description: How many seconds the backup can take before it fails. Defaults to 900, plus 100 for each GB of data to copy.
                  format: int32
                  maximum: 86400
                  minimum: 30
                  type: integer
                clusterRef:
                  description: The QuorateCluster to back up.
                  properties:
                    name:
                      description: Name of the referenced object, which must be in the same namespace.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  required:
                    - name
                  type: object
                  x-kubernetes-map-type: atomic
                compression:
                  default: Gzip
                  description: 'Compression of the snapshot file: Gzip or None. Defaults to "Gzip".'
                  enum:
                    - Gzip
                    - None
                  type: string
                deletionPolicy:
                  default: Retain
                  description: 'What happens to the snapshot file or VolumeSnapshot when the QuorateBackup is deleted. Retain keeps it. Delete deletes it if it has expired in a schedule, or if the backup has the annotation quorate.io/give-up-data: "true". A file is also deleted if a newer, verified backup in the same place has its data. Defaults to "Retain".'
                  enum:
                    - Retain
                    - Delete
                  type: string
                destination:
                  description: Where to store the snapshot. Set exactly one of storeRef, pvc, and volumeSnapshot.
                  properties:
                    path:
                      description: Directory in the bucket, such as "prod/kv". Each backup gets a subdirectory. Valid only with storeRef. Defaults to the root of the bucket.
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a path without a leading slash, of letters, digits and !_.*()-
                          rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                        - message: 'must not have "." or ".." as a part: write the path out'
                          rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                    pvc:
                      description: A PersistentVolumeClaim in the same namespace to write the snapshot to.
                      properties:
                        claimName:
                          description: Name of the PersistentVolumeClaim.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                        subPath:
                          description: Directory on the volume. Defaults to the root of the volume.
                          maxLength: 512
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a path without a leading slash, of letters, digits and !_.*()-
                              rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                            - message: 'must not have "." or ".." as a part: write the path out'
                              rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                      required:
                        - claimName
                      type: object
                    storeRef:
                      description: The QuorateBackupStore to write the snapshot to.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                    volumeSnapshot:
                      description: Takes a VolumeSnapshot of one member's volume instead of writing a file. The VolumeSnapshot has the name of the backup.
                      properties:
                        className:
                          description: Name of the VolumeSnapshotClass. Defaults to the default class of the volume's driver.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      type: object
                  type: object
                  x-kubernetes-validations:
                    - message: "exactly one of destination.storeRef, destination.pvc and destination.volumeSnapshot must be set: keep one and remove the others"
                      rule: "[has(self.storeRef), has(self.pvc), has(self.volumeSnapshot)].filter(given, given).size() == 1"
                    - fieldPath: .path
                      message: "destination.path is for storeRef: with pvc, use pvc.subPath"
                      rule: "!has(self.path) || has(self.storeRef)"
                source:
                  default: PreferFollower
                  description: Which member to take the snapshot from. PreferFollower keeps the load away from the leader, unless no follower is up to date. Leader uses only the leader. Any uses any voting member that is up to date. Defaults to "PreferFollower".
                  enum:
                    - PreferFollower
                    - Leader
                    - Any
                  type: string
                verify:
                  default: true
                  description: Whether to read the snapshot file back and verify it before the backup completes. Defaults to true.
                  type: boolean
              required:
                - clusterRef
                - destination
              type: object
              x-kubernetes-validations:
                - message: "spec cannot be changed: it says what this backup was made from; create another QuorateBackup"
                  rule: has(self.clusterRef) == has(oldSelf.clusterRef) && (!has(self.clusterRef) || self.clusterRef == oldSelf.clusterRef) && has(self.source) == has(oldSelf.source) && (!has(self.source) || self.source == oldSelf.source) && has(self.destination) == has(oldSelf.destination) && (!has(self.destination) || self.destination == oldSelf.destination) && has(self.compression) == has(oldSelf.compression) && (!has(self.compression) || self.compression == oldSelf.compression) && has(self.verify) == has(oldSelf.verify) && (!has(self.verify) || self.verify == oldSelf.verify) && has(self.deletionPolicy) == has(oldSelf.deletionPolicy) && (!has(self.deletionPolicy) || self.deletionPolicy == oldSelf.deletionPolicy) && (has(self.activeDeadlineSeconds) == has(oldSelf.activeDeadlineSeconds) && (!has(self.activeDeadlineSeconds) || self.activeDeadlineSeconds == oldSelf.activeDeadlineSeconds) || !has(self.activeDeadlineSeconds) && oldSelf.activeDeadlineSeconds == 900)
            status:
              default:
                observedGeneration: 0
              description: The state of the backup.
              properties:
                authEnabled:
                  description: Whether authentication was enabled when the snapshot was taken. If so, a restored cluster has the passwords from that time.
                  type: boolean
                clusterID:
                  description: ID of the cluster that was backed up, in hexadecimal.
                  maxLength: 253
                  type: string
                clusterUID:
                  description: UID of the QuorateCluster that was backed up.
                  maxLength: 253
                  type: string
                completedAt:
                  description: When the backup completed or failed.
                  format: date-time
                  type: string
                conditions:
                  description: "Conditions of the backup: Complete, Failed, Reconciling, and Stalled."
                  items:
                    description: One condition of the object.
                    properties:
                      lastTransitionTime:
                        description: When the condition last changed from one status to another.
                        format: date-time
                        type: string
                      message:
                        description: A human-readable description of the cause, and of what to do about it.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: A CamelCase identifier for the cause of the condition, for programs to read.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      status:
                        description: "Status of the condition: True, False, or Unknown."
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      type:
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                confirmed:
                  description: Whether two members had the same data when the snapshot was taken, neither of which was a fresh copy of another member. Not set for a VolumeSnapshot.
                  type: boolean
                difference:
                  description: Set if the members had different data when one of them was chosen for a snapshot. The operator then compares them at once.
                  properties:
                    members:
                      description: The members whose data was not the most common.
                      items:
                        description: Name of a member.
                        maxLength: 253
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    time:
                      description: When the difference was seen.
                      format: date-time
                      type: string
                  required:
                    - time
                    - members
                  type: object
                jobName:
                  description: Name of the Job that takes the backup.
                  maxLength: 253
                  type: string
                jobTemplate:
                  description: The cluster's Job settings at the time the backup started. The operator needs them to delete the snapshot file after the cluster is gone.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                lastCheck:
                  description: The most recent check that the snapshot still exists. Only backups that belong to a schedule are checked.
                  properties:
                    cold:
                      description: Whether the file was in a cold storage tier at the most recent check that reached the storage.
                      type: boolean
                    error:
                      description: Why the most recent check could not reach the storage, if it could not.
                      maxLength: 32768
                      type: string
                    missing:
                      description: Whether the snapshot was missing at the most recent check that reached the storage.
                      type: boolean
                    time:
                      description: When the most recent check for the snapshot ended.
                      format: date-time
                      type: string
                  required:
                    - time
                    - missing
                  type: object
                leftBehind:
                  description: Other clusters that have data in the same directory, which this cluster did not get. See the HistoryLeftBehind condition of the QuorateCluster.
                  items:
                    description: The last state of another cluster.
                    properties:
                      afterDismissal:
                        description: Whether an earlier state of that cluster was dismissed.
                        type: boolean
                      clusterID:
                        description: ID of the other cluster, in hexadecimal.
                        maxLength: 16
                        type: string
                      key:
                        description: The file of its newest backup. Not set for an archive.
                        maxLength: 1024
                        type: string
                      revision:
                        description: The etcd revision of its last state.
                        format: int64
                        minimum: 0
                        type: integer
                      storedBytes:
                        description: The size of that backup, or of its files in the archive.
                        format: int64
                        minimum: 0
                        type: integer
                      time:
                        description: The time of its last state.
                        format: date-time
                        type: string
                    required:
                      - clusterID
                      - time
                      - revision
                    type: object
                  maxItems: 10
                  type: array
                  x-kubernetes-list-type: atomic
                member:
                  description: The member that the snapshot was taken from.
                  maxLength: 253
                  type: string
                message:
                  description: What the backup is waiting for, or why it failed.
                  maxLength: 32768
                  type: string
                observedGeneration:
                  description: The metadata.generation that this status is based on. If it is lower than the current generation, the status does not reflect the latest spec yet.
                  format: int64
                  minimum: 0
                  type: integer
                phase:
                  description: "Phase of the backup: Pending, Running, Complete, Failed, or Deleting."
                  enum:
                    - Pending
                    - Running
                    - Complete
                    - Failed
                    - Deleting
                  type: string
                revision:
                  description: The etcd revision of the snapshot.
                  format: int64
                  minimum: 0
                  type: integer
                serverVersion:
                  description: Version of the member that the snapshot was taken from.
                  maxLength: 253
                  type: string
                sha256:
                  description: SHA-256 checksum of the stored file, in hexadecimal.
                  maxLength: 64
                  type: string
                sizeBytes:
                  description: Size of the snapshot in bytes, before compression.
                  format: int64
                  minimum: 0
                  type: integer
                startedAt:
                  description: When the backup started.
                  format: date-time
                  type: string
                storedBytes:
                  description: Size in bytes of the stored file, or of the volume in a VolumeSnapshot.
                  format: int64
                  minimum: 0
                  type: integer
                storedSize:
                  description: The value of storedBytes with a unit, such as "12.5Mi".
                  maxLength: 253
                  type: string
                takenAt:
                  description: When the storage system took the VolumeSnapshot. After this time, the backup no longer depends on the member, even if its data is still being copied.
                  format: date-time
                  type: string
                uri:
                  description: Location of the snapshot, such as s3://bucket/key, pvc://claim/path, or volumesnapshot://name.
                  maxLength: 2048
                  type: string
                verified:
                  description: Whether the stored file was read back and verified.
                  type: boolean
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: "metadata.name must have at most 52 lowercase letters, digits and hyphens, and begin with a letter: the name of a Job is made from it. Choose a shorter name"
              rule: self.metadata.name.size() <= 52 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
      selectableFields:
        - jsonPath: .spec.clusterRef.name
      served: true
      storage: true
      subresources:
        status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/component: crd
    app.kubernetes.io/name: quorate
  name: quoratebackupschedules.quorate.io
spec:
  group: quorate.io
  names:
    categories:
      - quorate
    kind: QuorateBackupSchedule
    listKind: QuorateBackupScheduleList
    plural: quoratebackupschedules
    shortNames:
      - qbs
    singular: quoratebackupschedule
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: The schedule, in cron format.
          jsonPath: .spec.schedule
          name: Schedule
          type: string
        - description: The cluster to back up.
          jsonPath: .spec.backupTemplate.spec.clusterRef.name
          name: Cluster
          type: string
        - description: Whether the schedule is suspended.
          jsonPath: .spec.suspend
          name: Suspend
          type: boolean
        - description: Time since the newest backup.
          jsonPath: .status.lastSuccessTime
          name: Last Success
          type: date
        - description: Number of complete backups.
          jsonPath: .status.kept
          name: Kept
          type: integer
        - description: Time since the object was created.
          jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - description: When the next backup is due.
          jsonPath: .status.nextScheduleTime
          name: Next
          priority: 1
          type: string
        - description: What the schedule is waiting for, or why the last backup failed.
          jsonPath: .status.message
          name: Message
          priority: 1
          type: string
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: Creates QuorateBackups on a schedule, and deletes old ones.
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              description: When to back up, and what to keep.
              properties:
                backupTemplate:
                  description: Template for the QuorateBackups that this schedule creates.
                  properties:
                    metadata:
                      description: Labels and annotations of the backups.
                      properties:
                        annotations:
                          additionalProperties:
                            description: Value of the annotation.
                            maxLength: 4096
                            type: string
                          description: Annotations to add.
                          maxProperties: 32
                          type: object
                        labels:
                          additionalProperties:
                            description: Value of the label.
                            maxLength: 63
                            type: string
                          description: Labels to add.
                          maxProperties: 32
                          type: object
                      type: object
                    spec:
                      description: Spec of the backups.
                      properties:
                        activeDeadlineSeconds:
                          description: How many seconds the backup can take before it fails. Defaults to 900, plus 100 for each GB of data to copy.
                          format: int32
                          maximum: 86400
                          minimum: 30
                          type: integer
                        clusterRef:
                          description: The QuorateCluster to back up.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                        compression:
                          default: Gzip
                          description: 'Compression of the snapshot file: Gzip or None. Defaults to "Gzip".'
                          enum:
                            - Gzip
                            - None
                          type: string
                        deletionPolicy:
                          default: Retain
                          description: 'What happens to the snapshot file or VolumeSnapshot when the QuorateBackup is deleted. Retain keeps it. Delete deletes it if it has expired in a schedule, or if the backup has the annotation quorate.io/give-up-data: "true". A file is also deleted if a newer, verified backup in the same place has its data. Defaults to "Retain".'
                          enum:
                            - Retain
                            - Delete
                          type: string
                        destination:
                          description: Where to store the snapshot. Set exactly one of storeRef, pvc, and volumeSnapshot.
                          properties:
                            path:
                              description: Directory in the bucket, such as "prod/kv". Each backup gets a subdirectory. Valid only with storeRef. Defaults to the root of the bucket.
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a path without a leading slash, of letters, digits and !_.*()-
                                  rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                                - message: 'must not have "." or ".." as a part: write the path out'
                                  rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                            pvc:
                              description: A PersistentVolumeClaim in the same namespace to write the snapshot to.
                              properties:
                                claimName:
                                  description: Name of the PersistentVolumeClaim.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                subPath:
                                  description: Directory on the volume. Defaults to the root of the volume.
                                  maxLength: 512
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a path without a leading slash, of letters, digits and !_.*()-
                                      rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                                    - message: 'must not have "." or ".." as a part: write the path out'
                                      rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                              required:
                                - claimName
                              type: object
                            storeRef:
                              description: The QuorateBackupStore to write the snapshot to.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                            volumeSnapshot:
                              description: Takes a VolumeSnapshot of one member's volume instead of writing a file. The VolumeSnapshot has the name of the backup.
                              properties:
                                className:
                                  description: Name of the VolumeSnapshotClass. Defaults to the default class of the volume's driver.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              type: object
                          type: object
                          x-kubernetes-validations:
                            - message: "exactly one of destination.storeRef, destination.pvc and destination.volumeSnapshot must be set: keep one and remove the others"
                              rule: "[has(self.storeRef), has(self.pvc), has(self.volumeSnapshot)].filter(given, given).size() == 1"
                            - fieldPath: .path
                              message: "destination.path is for storeRef: with pvc, use pvc.subPath"
                              rule: "!has(self.path) || has(self.storeRef)"
                        source:
                          default: PreferFollower
                          description: Which member to take the snapshot from. PreferFollower keeps the load away from the leader, unless no follower is up to date. Leader uses only the leader. Any uses any voting member that is up to date. Defaults to "PreferFollower".
                          enum:
                            - PreferFollower
                            - Leader
                            - Any
                          type: string
                        verify:
                          default: true
                          description: Whether to read the snapshot file back and verify it before the backup completes. Defaults to true.
                          type: boolean
                      required:
                        - clusterRef
                        - destination
                      type: object
                  required:
                    - spec
                  type: object
                concurrencyPolicy:
                  default: Forbid
                  description: What to do if a backup is due while the previous one is still running. Forbid waits for the previous one, and skips the new backup after startingDeadlineSeconds. Replace deletes the previous one. Defaults to "Forbid".
                  enum:
                    - Forbid
                    - Replace
                  type: string
                immediate:
                  default: false
                  description: If true, the first backup starts immediately instead of at the first scheduled time. Defaults to false.
                  type: boolean
                retention:
                  description: Which QuorateBackups of this schedule to keep. A backup is kept if any of these fields selects it. The others are deleted once a newer backup that contains their data has been verified, but their files remain unless their deletionPolicy is Delete. If omitted, all backups are kept.
                  properties:
                    daily:
                      description: Keeps the newest backup of each day, for this many days. Days without a backup do not count.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                    hourly:
                      description: Keeps the newest backup of each hour, for this many hours. Hours without a backup do not count.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                    keepLast:
                      description: Keeps this many of the newest backups.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                    monthly:
                      description: Keeps the newest backup of each month, for this many months. Months without a backup do not count.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                    weekly:
                      description: Keeps the newest backup of each week, for this many weeks. Weeks without a backup do not count.
                      format: int32
                      maximum: 1000
                      minimum: 1
                      type: integer
                  type: object
                  x-kubernetes-validations:
                    - message: "retention must say what is kept: set keepLast, hourly, daily, weekly or monthly, or remove retention to keep all"
                      rule: has(self.keepLast) || has(self.hourly) || has(self.daily) || has(self.weekly) || has(self.monthly)
                schedule:
                  description: When to take backups, in cron format, such as "0 */6 * * *". You can also use @hourly, @daily, @weekly, @monthly, or @yearly.
                  maxLength: 128
                  type: string
                  x-kubernetes-validations:
                    - message: must be five fields (minute, hour, day of month, month, day of week) such as "0 */6 * * *", or @hourly, @daily, @weekly, @monthly, @yearly; the time zone is spec.timeZone
                      rule: self.matches('^(@(hourly|daily|midnight|weekly|monthly|yearly|annually)|(\\*(/([1-9]|[1-5][0-9]))?|([0-5]?[0-9])(-([0-5]?[0-9])(/([1-9]|[1-5][0-9]))?)?)(,(\\*(/([1-9]|[1-5][0-9]))?|([0-5]?[0-9])(-([0-5]?[0-9])(/([1-9]|[1-5][0-9]))?)?))* +(\\*(/([1-9]|1[0-9]|2[0-3]))?|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3])(/([1-9]|1[0-9]|2[0-3]))?)?)(,(\\*(/([1-9]|1[0-9]|2[0-3]))?|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3])(/([1-9]|1[0-9]|2[0-3]))?)?))* +(\\*(/([1-9]|[12][0-9]|3[01]))?|(0?[1-9]|[12][0-9]|3[01])(-(0?[1-9]|[12][0-9]|3[01])(/([1-9]|[12][0-9]|3[01]))?)?)(,(\\*(/([1-9]|[12][0-9]|3[01]))?|(0?[1-9]|[12][0-9]|3[01])(-(0?[1-9]|[12][0-9]|3[01])(/([1-9]|[12][0-9]|3[01]))?)?))* +(\\*(/([1-9]|1[0-2]))?|(0?[1-9]|1[0-2])(-(0?[1-9]|1[0-2])(/([1-9]|1[0-2]))?)?|(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC)(-(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC)(/([1-9]|1[0-2]))?)?)(,(\\*(/([1-9]|1[0-2]))?|(0?[1-9]|1[0-2])(-(0?[1-9]|1[0-2])(/([1-9]|1[0-2]))?)?|(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC)(-(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV|DEC)(/([1-9]|1[0-2]))?)?))* +(\\*(/([1-7]))?|([0-7])(-([0-7])(/([1-7]))?)?|(SUN|MON|TUE|WED|THU|FRI|SAT)(-(SUN|MON|TUE|WED|THU|FRI|SAT)(/([1-7]))?)?)(,(\\*(/([1-7]))?|([0-7])(-([0-7])(/([1-7]))?)?|(SUN|MON|TUE|WED|THU|FRI|SAT)(-(SUN|MON|TUE|WED|THU|FRI|SAT)(/([1-7]))?)?))*)$')
                    - message: "a range must not end before it begins: write two, such as FRI-SAT,SUN-MON, or 18-23,0-8 for hours"
                      rule: "!self.matches('(^|[ ,])(0?1-0?[0-0]|0?2-0?[0-1]|0?3-0?[0-2]|0?4-0?[0-3]|0?5-0?[0-4]|0?6-0?[0-5]|0?7-0?[0-6]|0?8-0?[0-7]|0?9-0?[0-8]|10-0?[0-9]|11-(0?[0-9]|1[0-0])|12-(0?[0-9]|1[0-1])|13-(0?[0-9]|1[0-2])|14-(0?[0-9]|1[0-3])|15-(0?[0-9]|1[0-4])|16-(0?[0-9]|1[0-5])|17-(0?[0-9]|1[0-6])|18-(0?[0-9]|1[0-7])|19-(0?[0-9]|1[0-8])|20-(0?[0-9]|[1-1][0-9])|21-(0?[0-9]|[1-1][0-9]|2[0-0])|22-(0?[0-9]|[1-1][0-9]|2[0-1])|23-(0?[0-9]|[1-1][0-9]|2[0-2])|24-(0?[0-9]|[1-1][0-9]|2[0-3])|25-(0?[0-9]|[1-1][0-9]|2[0-4])|26-(0?[0-9]|[1-1][0-9]|2[0-5])|27-(0?[0-9]|[1-1][0-9]|2[0-6])|28-(0?[0-9]|[1-1][0-9]|2[0-7])|29-(0?[0-9]|[1-1][0-9]|2[0-8])|30-(0?[0-9]|[1-2][0-9])|31-(0?[0-9]|[1-2][0-9]|3[0-0])|32-(0?[0-9]|[1-2][0-9]|3[0-1])|33-(0?[0-9]|[1-2][0-9]|3[0-2])|34-(0?[0-9]|[1-2][0-9]|3[0-3])|35-(0?[0-9]|[1-2][0-9]|3[0-4])|36-(0?[0-9]|[1-2][0-9]|3[0-5])|37-(0?[0-9]|[1-2][0-9]|3[0-6])|38-(0?[0-9]|[1-2][0-9]|3[0-7])|39-(0?[0-9]|[1-2][0-9]|3[0-8])|40-(0?[0-9]|[1-3][0-9])|41-(0?[0-9]|[1-3][0-9]|4[0-0])|42-(0?[0-9]|[1-3][0-9]|4[0-1])|43-(0?[0-9]|[1-3][0-9]|4[0-2])|44-(0?[0-9]|[1-3][0-9]|4[0-3])|45-(0?[0-9]|[1-3][0-9]|4[0-4])|46-(0?[0-9]|[1-3][0-9]|4[0-5])|47-(0?[0-9]|[1-3][0-9]|4[0-6])|48-(0?[0-9]|[1-3][0-9]|4[0-7])|49-(0?[0-9]|[1-3][0-9]|4[0-8])|50-(0?[0-9]|[1-4][0-9])|51-(0?[0-9]|[1-4][0-9]|5[0-0])|52-(0?[0-9]|[1-4][0-9]|5[0-1])|53-(0?[0-9]|[1-4][0-9]|5[0-2])|54-(0?[0-9]|[1-4][0-9]|5[0-3])|55-(0?[0-9]|[1-4][0-9]|5[0-4])|56-(0?[0-9]|[1-4][0-9]|5[0-5])|57-(0?[0-9]|[1-4][0-9]|5[0-6])|58-(0?[0-9]|[1-4][0-9]|5[0-7])|59-(0?[0-9]|[1-4][0-9]|5[0-8])|FEB-(JAN)|MAR-(JAN|FEB)|APR-(JAN|FEB|MAR)|MAY-(JAN|FEB|MAR|APR)|JUN-(JAN|FEB|MAR|APR|MAY)|JUL-(JAN|FEB|MAR|APR|MAY|JUN)|AUG-(JAN|FEB|MAR|APR|MAY|JUN|JUL)|SEP-(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG)|OCT-(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP)|NOV-(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT)|DEC-(JAN|FEB|MAR|APR|MAY|JUN|JUL|AUG|SEP|OCT|NOV)|MON-(SUN)|TUE-(SUN|MON)|WED-(SUN|MON|TUE)|THU-(SUN|MON|TUE|WED)|FRI-(SUN|MON|TUE|WED|THU)|SAT-(SUN|MON|TUE|WED|THU|FRI))([ ,/]|$)')"
                    - message: "there is no such day in that month: use an earlier day"
                      rule: "!self.matches('^[^ ]+ +[^ ]+ +(3[01](,3[01])* +(0?2|FEB)(,(0?2|FEB))*|31(,31)* +(0?2|FEB|0?4|0?6|0?9|11|APR|JUN|SEP|NOV)(,(0?2|FEB|0?4|0?6|0?9|11|APR|JUN|SEP|NOV))*) +\\\\*$')"
                startingDeadlineSeconds:
                  default: 1800
                  description: How many seconds after its scheduled time a backup can still start. After that, it is skipped. Defaults to 1800.
                  format: int32
                  maximum: 604800
                  minimum: 10
                  type: integer
                suspend:
                  default: false
                  description: If true, no new backups are started. Defaults to false.
                  type: boolean
                timeZone:
                  default: Etc/UTC
                  description: IANA name of the time zone of the schedule, such as "Europe/Berlin". Defaults to "Etc/UTC".
                  maxLength: 64
                  type: string
                  x-kubernetes-validations:
                    - message: must be the IANA name of a time zone, such as "Etc/UTC" or "Europe/Berlin"
                      rule: self.matches('^[A-Z][A-Za-z0-9_+-]*(/[A-Za-z0-9_+-]+){0,2}$')
              required:
                - schedule
                - backupTemplate
              type: object
            status:
              default:
                observedGeneration: 0
              description: The state of the schedule.
              properties:
                active:
                  description: Names of the unfinished backups.
                  items:
                    description: Name of a QuorateBackup.
                    maxLength: 253
                    type: string
                  maxItems: 16
                  type: array
                  x-kubernetes-list-type: set
                beyondRetention:
                  description: The backups that stay although the retention does not select them, because no other backup contains their data.
                  properties:
                    backups:
                      description: The newest 16 of them, newest first.
                      items:
                        description: A backup that is kept beyond the retention.
                        properties:
                          delete:
                            description: The command that deletes it.
                            maxLength: 32768
                            type: string
                          message:
                            description: Why it is kept.
                            maxLength: 32768
                            type: string
                          name:
                            description: Name of the QuorateBackup.
                            maxLength: 253
                            type: string
                          restore:
                            description: How to restore it.
                            maxLength: 32768
                            type: string
                          storedSize:
                            description: Size of its file or VolumeSnapshot.
                            maxLength: 253
                            type: string
                        required:
                          - name
                          - message
                          - restore
                          - delete
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    count:
                      description: Number of these backups.
                      format: int32
                      minimum: 0
                      type: integer
                    storedSize:
                      description: Their total size, such as "12.5Mi".
                      maxLength: 253
                      type: string
                  required:
                    - count
                    - storedSize
                    - backups
                  type: object
                conditions:
                  description: "Conditions of the schedule: Ready, Reconciling, and Stalled."
                  items:
                    description: One condition of the object.
                    properties:
                      lastTransitionTime:
                        description: When the condition last changed from one status to another.
                        format: date-time
                        type: string
                      message:
                        description: A human-readable description of the cause, and of what to do about it.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: A CamelCase identifier for the cause of the condition, for programs to read.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      status:
                        description: "Status of the condition: True, False, or Unknown."
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      type:
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                kept:
                  description: Number of complete backups of this schedule that currently exist.
                  format: int32
                  minimum: 0
                  type: integer
                lastBackup:
                  description: Name of the newest QuorateBackup.
                  maxLength: 253
                  type: string
                lastRevision:
                  description: The etcd revision of the newest complete backup.
                  format: int64
                  minimum: 0
                  type: integer
                lastScheduleTime:
                  description: Scheduled time of the last backup.
                  format: date-time
                  type: string
                lastSuccessTime:
                  description: When a backup last completed successfully.
                  format: date-time
                  type: string
                message:
                  description: What the schedule is waiting for, or why the last backup failed.
                  maxLength: 32768
                  type: string
                missed:
                  description: Number of scheduled backups that were skipped since the last backup. Stops counting at 100.
                  format: int32
                  minimum: 0
                  type: integer
                nextScheduleTime:
                  description: When the next backup is due.
                  format: date-time
                  type: string
                observedGeneration:
                  description: The metadata.generation that this status is based on. If it is lower than the current generation, the status does not reflect the latest spec yet.
                  format: int64
                  minimum: 0
                  type: integer
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: "metadata.name must have at most 36 lowercase letters, digits and hyphens, and begin with a letter: the names of its backups are made from it and the time. Choose a shorter name"
              rule: self.metadata.name.size() <= 36 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
      selectableFields:
        - jsonPath: .spec.backupTemplate.spec.clusterRef.name
      served: true
      storage: true
      subresources:
        status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/component: crd
    app.kubernetes.io/name: quorate
  name: quoratebackupstores.quorate.io
spec:
  group: quorate.io
  names:
    categories:
      - quorate
    kind: QuorateBackupStore
    listKind: QuorateBackupStoreList
    plural: quoratebackupstores
    shortNames:
      - qbst
    singular: quoratebackupstore
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: Whether the store can be used.
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          name: Ready
          type: string
        - description: Name of the bucket or the container.
          jsonPath: .spec.*['bucket','container']
          name: Bucket
          type: string
        - description: URL of the service.
          jsonPath: .spec.*.endpoint
          name: Endpoint
          type: string
        - description: Time since the object was created.
          jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - description: Why the object is not ready.
          jsonPath: .status.message
          name: Message
          priority: 1
          type: string
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: An object storage bucket for backups and archives, with its credentials.
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              description: Where snapshots are stored. Set exactly one of s3, gcs, and azure.
              properties:
                azure:
                  description: A container in Azure Blob Storage. The container's own settings determine the access tier, encryption, and immutability.
                  properties:
                    account:
                      description: Name of the storage account.
                      maxLength: 24
                      minLength: 3
                      type: string
                      x-kubernetes-validations:
                        - message: "must be the name of a storage account, without a domain: lowercase letters and digits"
                          rule: self.matches('^[a-z0-9]+$')
                    container:
                      description: Name of the container.
                      maxLength: 63
                      minLength: 3
                      type: string
                      x-kubernetes-validations:
                        - message: "must be the name of a container: lowercase letters, digits and single hyphens"
                          rule: self.matches('^[a-z0-9]+(-[a-z0-9]+)*$')
                    credentialsSecretRef:
                      description: A Secret with an access key of the storage account in AZURE_STORAGE_KEY. If omitted, backup and restore Jobs authenticate as the ServiceAccount in serviceAccountName.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                    endpoint:
                      description: URL of the storage account. Defaults to https://ACCOUNT.blob.core.windows.net.
                      maxLength: 512
                      type: string
                      x-kubernetes-validations:
                        - message: must be a URL that begins with https:// or http://, such as "https://minio.storage:9000"
                          rule: self.matches('^https?://[^\\s/?#]+(/[^\\s?#]*)?$')
                    serviceAccountName:
                      description: Name of the ServiceAccount that backup and restore Jobs run as, if that account has access to the container through Microsoft Entra Workload ID. Defaults to an account without permissions.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  required:
                    - account
                    - container
                  type: object
                gcs:
                  description: A bucket in Google Cloud Storage. The bucket's own settings determine the storage class, encryption, and retention.
                  properties:
                    bucket:
                      description: Name of the bucket.
                      maxLength: 222
                      minLength: 3
                      type: string
                      x-kubernetes-validations:
                        - message: "must be the name of a bucket, without gs://: lowercase letters, digits, hyphens, underscores and dots"
                          rule: self.matches('^[a-z0-9][a-z0-9._-]*[a-z0-9]$')
                    credentialsSecretRef:
                      description: A Secret with the key of a Google service account in credentials.json. If omitted, backup and restore Jobs authenticate as the ServiceAccount in serviceAccountName.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                    endpoint:
                      description: URL of the service. Defaults to Google's public endpoint.
                      maxLength: 512
                      type: string
                      x-kubernetes-validations:
                        - message: must be a URL that begins with https:// or http://, such as "https://minio.storage:9000"
                          rule: self.matches('^https?://[^\\s/?#]+(/[^\\s?#]*)?$')
                    serviceAccountName:
                      description: Name of the ServiceAccount that backup and restore Jobs run as, if that account has access to the bucket. Defaults to an account without permissions.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    workloadIdentityProvider:
                      description: The Workload Identity Federation provider that trusts this Kubernetes cluster, as projects/NUMBER/locations/global/workloadIdentityPools/POOL/providers/PROVIDER. Requires serviceAccountName. Not needed on GKE.
                      maxLength: 256
                      type: string
                      x-kubernetes-validations:
                        - message: "must be the full name of a provider: projects/NUMBER/locations/global/workloadIdentityPools/POOL/providers/PROVIDER, with the number of the project instead of its name"
                          rule: self.matches('^projects/[0-9]+/locations/global/workloadIdentityPools/[a-z0-9-]+/providers/[a-z0-9-]+$')
                  required:
                    - bucket
                  type: object
                  x-kubernetes-validations:
                    - fieldPath: .workloadIdentityProvider
                      message: "gcs.workloadIdentityProvider is for Jobs that log in as their ServiceAccount: set serviceAccountName, and remove credentialsSecretRef"
                      rule: "!has(self.workloadIdentityProvider) || (has(self.serviceAccountName) && !has(self.credentialsSecretRef))"
                s3:
                  description: A bucket in Amazon S3 or an S3-compatible store.
                  properties:
                    bucket:
                      description: Name of the bucket.
                      maxLength: 63
                      minLength: 3
                      type: string
                      x-kubernetes-validations:
                        - message: "must be the name of a bucket: lowercase letters, digits, hyphens and dots"
                          rule: self.matches('^[a-z0-9][a-z0-9.-]*[a-z0-9]$')
                    caSecretRef:
                      description: A Secret with the CA certificates that verify the endpoint, in the key ca.crt. Defaults to the public CAs.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                    checksums:
                      default: WhenRequired
                      description: Which checksum to send with uploads. WhenRequired sends MD5, which every store supports. WhenSupported sends CRC32, as Amazon's own clients do. Defaults to "WhenRequired".
                      enum:
                        - WhenRequired
                        - WhenSupported
                      type: string
                    credentialsSecretRef:
                      description: A Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, and optionally AWS_SESSION_TOKEN. If omitted, backup and restore Jobs use the credentials in their environment, such as those of serviceAccountName.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                    encryption:
                      description: Server-side encryption of the uploaded files. Defaults to the bucket's setting.
                      properties:
                        algorithm:
                          default: aws:kms
                          description: Encryption algorithm. AES256 uses keys that the store manages. aws:kms and aws:kms:dsse use a key from the key management service. Defaults to "aws:kms".
                          enum:
                            - AES256
                            - aws:kms
                            - aws:kms:dsse
                          type: string
                        kmsKeyID:
                          description: ARN or ID of the KMS key. Defaults to the bucket's key, or else to the key that Amazon manages.
                          maxLength: 2048
                          minLength: 1
                          type: string
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: .kmsKeyID
                          message: "encryption.kmsKeyID is for aws:kms: with AES256, remove it"
                          rule: "!has(self.kmsKeyID) || self.algorithm != 'AES256'"
                    endpoint:
                      description: URL of the S3 service, such as "https://minio.storage:9000". Defaults to the Amazon S3 endpoint of the region.
                      maxLength: 512
                      type: string
                      x-kubernetes-validations:
                        - message: must be a URL that begins with https:// or http://, such as "https://minio.storage:9000"
                          rule: self.matches('^https?://[^\\s/?#]+(/[^\\s?#]*)?$')
                    forcePathStyle:
                      default: false
                      description: If true, the bucket name is part of the URL's path instead of its host name. Most stores other than Amazon S3 require this. Defaults to false.
                      type: boolean
                    objectLock:
                      description: Protects the uploaded files from deletion. The bucket must have Object Lock enabled. Defaults to the bucket's setting.
                      properties:
                        days:
                          description: Number of days for which a file is locked after its upload.
                          format: int32
                          maximum: 36500
                          minimum: 1
                          type: integer
                        mode:
                          default: Governance
                          description: Object Lock retention mode. With Governance, users who have a special permission can still delete locked files. With Compliance, no user can. Defaults to "Governance".
                          enum:
                            - Governance
                            - Compliance
                          type: string
                      required:
                        - days
                      type: object
                    region:
                      default: us-east-1
                      description: Region of the bucket. Stores that have no regions ignore this field. Defaults to "us-east-1".
                      maxLength: 64
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a region, such as eu-central-1
                          rule: self.matches('^[A-Za-z0-9-]+$')
                    serviceAccountName:
                      description: Name of the ServiceAccount that backup and restore Jobs run as, if that account provides the credentials. Defaults to an account without permissions.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    storageClass:
                      description: S3 storage class of the uploaded files, such as STANDARD_IA. GLACIER and DEEP_ARCHIVE are not allowed. Defaults to the store's standard class.
                      maxLength: 64
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a storage class, such as STANDARD_IA
                          rule: self.matches('^[A-Z][A-Z0-9_-]*$')
                        - message: "must be a class whose files can be read at once, such as GLACIER_IR: a backup is read back, and a restore cannot wait for hours"
                          rule: "!(self in ['GLACIER', 'DEEP_ARCHIVE'])"
                  required:
                    - bucket
                  type: object
              type: object
              x-kubernetes-validations:
                - message: "exactly one of s3, gcs and azure must be set: name one store and remove the others"
                  rule: "[has(self.s3), has(self.gcs), has(self.azure)].filter(given, given).size() == 1"
            status:
              default:
                observedGeneration: 0
              description: Whether the store can be used.
              properties:
                conditions:
                  description: "Conditions of the store: Ready and Stalled."
                  items:
                    description: One condition of the object.
                    properties:
                      lastTransitionTime:
                        description: When the condition last changed from one status to another.
                        format: date-time
                        type: string
                      message:
                        description: A human-readable description of the cause, and of what to do about it.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: A CamelCase identifier for the cause of the condition, for programs to read.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      status:
                        description: "Status of the condition: True, False, or Unknown."
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      type:
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                message:
                  description: Why the store cannot be used.
                  maxLength: 32768
                  type: string
                observedGeneration:
                  description: The metadata.generation that this status is based on. If it is lower than the current generation, the status does not reflect the latest spec yet.
                  format: int64
                  minimum: 0
                  type: integer
              type: object
          required:
            - spec
          type: object
      served: true
      storage: true
      subresources:
        status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/component: crd
    app.kubernetes.io/name: quorate
  name: quorateclusters.quorate.io
spec:
  group: quorate.io
  names:
    categories:
      - quorate
    kind: QuorateCluster
    listKind: QuorateClusterList
    plural: quorateclusters
    shortNames:
      - qc
    singular: quoratecluster
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: Whether all members are healthy and match the spec.
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          name: Ready
          type: string
        - description: Reason of the Ready condition.
          jsonPath: .status.conditions[?(@.type=="Ready")].reason
          name: Status
          type: string
        - description: Desired number of members.
          jsonPath: .spec.replicas
          name: Replicas
          type: integer
        - description: Lowest version of a running member.
          jsonPath: .status.version
          name: Version
          type: string
        - description: Name of the leader.
          jsonPath: .status.leader
          name: Leader
          type: string
        - description: Ready members, and the desired number.
          jsonPath: .status.readyMembers
          name: Members
          type: string
        - description: Time since the object was created.
          jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - description: Size of the largest database.
          jsonPath: .status.dbSize
          name: DB Size
          priority: 1
          type: string
        - description: Database size above which writes are rejected.
          jsonPath: .status.dbQuota
          name: Quota
          priority: 1
          type: string
        - description: Time since the newest backup.
          jsonPath: .status.backup.lastSuccess
          name: Last Backup
          priority: 1
          type: date
        - description: Current operation.
          jsonPath: .status.operation.type
          name: Operation
          priority: 1
          type: string
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: "A Quorate cluster: an etcd-compatible, replicated key-value store."
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              description: The desired state of the cluster.
              properties:
                allowedClients:
                  description: Pods, namespaces, and networks that can reach the client port. If omitted, any client can. Members, the operator, and backup Jobs are always allowed. Requires networkPolicy to be Enabled.
                  items:
                    description: A NetworkPolicyPeer, with a podSelector, a namespaceSelector, or an ipBlock.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: atomic
                archive:
                  description: Continuous backup for point-in-time recovery. An archiver pod writes full snapshots and every change to a bucket or a volume. If omitted, the cluster has no archive.
                  properties:
                    baseEvery:
                      default: 6h
                      description: Time between two full snapshots in the archive, as a duration from "1m" to "168h". A restore replays the changes since a snapshot, so a longer time makes it slower. Defaults to "6h".
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                        - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                          rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                        - message: must be from 1m to 168h
                          rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || (duration(self) >= duration('1m') && duration(self) <= duration('168h'))"
                    encryptionKeySecretRef:
                      description: A Secret whose entry encryption-keys has the archive's encryption keys, one per line. Each key is 32 random bytes in base64 or hexadecimal. New files are encrypted with the first key, and any key can decrypt. If omitted, the archive is not encrypted.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                    interval:
                      default: 5s
                      description: Time between two writes of new changes to the archive, as a duration from "1s" to "5m". If the cluster is lost, the changes since the last write are lost too. Defaults to "5s".
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                        - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                          rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                        - message: must be from 1s to 5m
                          rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || (duration(self) >= duration('1s') && duration(self) <= duration('5m'))"
                    path:
                      description: Directory of the archive in the bucket or on the volume. Each cluster's files are in a subdirectory with the cluster's name. Defaults to the name of the namespace.
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a path without a leading slash, of letters, digits and !_.*()-
                          rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                        - message: 'must not have "." or ".." as a part: write the path out'
                          rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                    prove:
                      default: Daily
                      description: "How often to test the archive: Daily, Weekly, or Never. For the test, a Job restores the archive to temporary storage, and compares the result with the cluster's data. Defaults to \"Daily\"."
                      enum:
                        - Never
                        - Daily
                        - Weekly
                      type: string
                    pvc:
                      description: A PersistentVolumeClaim in the same namespace that holds the archive.
                      properties:
                        claimName:
                          description: Name of the PersistentVolumeClaim.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - claimName
                      type: object
                    storeRef:
                      description: The QuorateBackupStore that holds the archive. Set exactly one of storeRef and pvc.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                    window:
                      default: 168h
                      description: How far back in time the cluster can be restored, as a duration from "10m" to "8760h". Must be at least baseEvery. Older files are deleted. Defaults to "168h".
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                        - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                          rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                        - message: must be from 10m to 8760h
                          rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || (duration(self) >= duration('10m') && duration(self) <= duration('8760h'))"
                  type: object
                  x-kubernetes-validations:
                    - message: "exactly one of archive.storeRef and archive.pvc must be set: keep one and remove the other"
                      rule: "[has(self.storeRef), has(self.pvc)].filter(given, given).size() == 1"
                    - fieldPath: .window
                      message: "archive.window must be at least archive.baseEvery, since every restore begins with a full snapshot: raise it, or lower baseEvery"
                      rule: "!self.window.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || !self.baseEvery.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self.window) >= duration(self.baseEvery)"
                auth:
                  description: Turns on etcd authentication, with users and roles, and keeps it on. The Services for clients select no member of a new or restored cluster until it is on. If omitted, the operator leaves the cluster's authentication settings unchanged.
                  properties:
                    rootSecretRef:
                      description: A Secret with the password of the root user in the key password. The operator updates the password when the Secret changes.
                      properties:
                        name:
                          description: Name of the referenced object, which must be in the same namespace.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                      required:
                        - name
                      type: object
                      x-kubernetes-map-type: atomic
                  required:
                    - rootSecretRef
                  type: object
                bootstrap:
                  description: Initial data of a new cluster. Set exactly one of restoreNewest and restoreFrom. You can change this field at any time, but it has no effect once the cluster or its volumes have data. To restore an existing cluster, create a QuorateTask.
                  properties:
                    restoreFrom:
                      description: The backup that the new cluster starts from. Set exactly one of backupRef, store, pvc, volumeSnapshot, archive, and setAside.
                      properties:
                        archive:
                          description: A point in time in an archive, which is the continuous backup that a QuorateCluster writes if it has spec.archive.
                          properties:
                            at:
                              description: The point to restore the data to. Set exactly one of time and revision. Defaults to the latest point in the archive.
                              properties:
                                revision:
                                  description: The etcd revision to restore the data to. Later writes are left out.
                                  format: int64
                                  minimum: 1
                                  type: integer
                                time:
                                  description: The time to restore the data to, such as "2026-12-19T10:14:59Z". Later writes are left out.
                                  format: date-time
                                  type: string
                              type: object
                              x-kubernetes-validations:
                                - message: "exactly one of archive.at.time and archive.at.revision must be set: keep one, or remove at for the last moment"
                                  rule: "[has(self.time), has(self.revision)].filter(given, given).size() == 1"
                            cluster:
                              description: Name of the archived cluster. Defaults to the name of the cluster that is being restored.
                              maxLength: 63
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                            clusterID:
                              description: ID of the archived cluster, in hexadecimal. Limits the restore to the data of that cluster and of the earlier clusters that it replaced. When a cluster is restored from its own archive, defaults to its status.clusterID. Otherwise, defaults to any cluster in the directory.
                              maxLength: 16
                              type: string
                              x-kubernetes-validations:
                                - message: must be a hexadecimal number, as in status.clusterID
                                  rule: self.matches('^[0-9a-f]+$')
                            encryptionKeySecretRef:
                              description: A Secret whose entry encryption-keys has the archive's encryption keys, one per line. Each key is 32 random bytes in base64 or hexadecimal. New files are encrypted with the first key, and any key can decrypt. If omitted, the archive is not encrypted.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                            path:
                              description: Directory of the archive in the bucket or on the volume, or "/" for the root. Each cluster's files are in a subdirectory with the cluster's name. Defaults to the name of the namespace.
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a path without a leading slash, of letters, digits and !_.*()-
                                  rule: self.matches('^/$|^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                                - message: 'must not have "." or ".." as a part: write the path out'
                                  rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                            pvc:
                              description: A PersistentVolumeClaim in the same namespace that holds the archive.
                              properties:
                                claimName:
                                  description: Name of the PersistentVolumeClaim.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - claimName
                              type: object
                            storeRef:
                              description: The QuorateBackupStore that holds the archive. Set exactly one of storeRef and pvc.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-validations:
                            - message: "exactly one of archive.storeRef and archive.pvc must be set: keep one and remove the other"
                              rule: "[has(self.storeRef), has(self.pvc)].filter(given, given).size() == 1"
                        backupRef:
                          description: A completed QuorateBackup to restore.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                        pvc:
                          description: A snapshot file on a PersistentVolumeClaim in the same namespace.
                          properties:
                            claimName:
                              description: Name of the PersistentVolumeClaim.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            path:
                              description: Path of the snapshot file, relative to the root of the volume.
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a path without a leading slash, of letters, digits and !_.*()-
                                  rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                                - message: 'must not have "." or ".." as a part: write the path out'
                                  rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                            sha256:
                              description: Expected SHA-256 checksum of the stored file, in lowercase hexadecimal. If omitted, only the checksum inside the snapshot is verified.
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                                - message: "must be a SHA-256 in lowercase hexadecimal: 64 digits, as sha256sum prints it"
                                  rule: self.matches('^[0-9a-f]{64}$')
                          required:
                            - claimName
                            - path
                          type: object
                        setAside:
                          description: The ID of an entry in the cluster's status.setAside. You can use this source only in a QuorateTask.
                          maxLength: 253
                          minLength: 1
                          type: string
                        store:
                          description: A snapshot file in the bucket of a QuorateBackupStore, for example from a deleted QuorateBackup or from etcdctl snapshot save.
                          properties:
                            key:
                              description: Object key of the snapshot file, which is its full path in the bucket.
                              maxLength: 1024
                              minLength: 1
                              type: string
                            sha256:
                              description: Expected SHA-256 checksum of the stored file, in lowercase hexadecimal. If omitted, only the checksum inside the snapshot is verified.
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                                - message: "must be a SHA-256 in lowercase hexadecimal: 64 digits, as sha256sum prints it"
                                  rule: self.matches('^[0-9a-f]{64}$')
                            storeRef:
                              description: The QuorateBackupStore that holds the snapshot.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                          required:
                            - storeRef
                            - key
                          type: object
                        volumeSnapshot:
                          description: A VolumeSnapshot of a member's volume. You can use this source only to create a new cluster, not to restore an existing cluster with a QuorateTask.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                      x-kubernetes-validations:
                        - message: "exactly one of backupRef, store, pvc, volumeSnapshot, archive and setAside must be set: name one source and remove the others"
                          rule: "[has(self.backupRef), has(self.store), has(self.pvc), has(self.volumeSnapshot), has(self.archive), has(self.setAside)].filter(given, given).size() == 1"
                    restoreNewest:
                      description: Restores the newest state from the archive in spec.archive or from backups, whichever is later. The cluster starts empty only if they have no files of an earlier cluster with this name. While they cannot be read, the cluster waits.
                      properties:
                        backups:
                          description: The directory with the cluster's backups, as in the destination of its QuorateBackupSchedule. Set exactly one of storeRef and pvc. If omitted, only the archive is searched.
                          properties:
                            path:
                              description: Directory in the bucket or on the volume. Defaults to the root.
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a path without a leading slash, of letters, digits and !_.*()-
                                  rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                                - message: 'must not have "." or ".." as a part: write the path out'
                                  rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                            pvc:
                              description: A PersistentVolumeClaim in the same namespace that holds the backups.
                              properties:
                                claimName:
                                  description: Name of the PersistentVolumeClaim.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - claimName
                              type: object
                            storeRef:
                              description: The QuorateBackupStore that holds the backups.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-validations:
                            - message: "exactly one of backups.storeRef and backups.pvc must be set: keep one and remove the other"
                              rule: "[has(self.storeRef), has(self.pvc)].filter(given, given).size() == 1"
                      type: object
                  type: object
                  x-kubernetes-validations:
                    - message: "exactly one of bootstrap.restoreNewest and bootstrap.restoreFrom must be set: keep one, or remove bootstrap to start empty"
                      rule: "[has(self.restoreNewest), has(self.restoreFrom)].filter(given, given).size() == 1"
                clientService:
                  default:
                    type: ClusterIP
                  description: Settings for the Service <cluster>-client, which clients connect to.
                  properties:
                    annotations:
                      additionalProperties:
                        description: Value of the annotation.
                        maxLength: 4096
                        type: string
                      description: Annotations to add to the Service.
                      maxProperties: 32
                      type: object
                    labels:
                      additionalProperties:
                        description: Value of the label.
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: "must be the value of a label: letters, digits, hyphens, underscores and dots, with a letter or digit at both ends"
                            rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                      description: Labels to add to the Service.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: "names of labels have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                          rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: "these labels belong to the operator: quorate.io/, app.kubernetes.io/name, app.kubernetes.io/instance, app.kubernetes.io/managed-by, app.kubernetes.io/component. Use others"
                          rule: "!self.exists(key, key.startsWith('quorate.io/') || key in ['app.kubernetes.io/name','app.kubernetes.io/instance','app.kubernetes.io/managed-by','app.kubernetes.io/component'])"
                    spec:
                      description: A partial ServiceSpec to merge into the Service, with fields such as ipFamilyPolicy, externalTrafficPolicy, and loadBalancerSourceRanges. It cannot change the selector, or the targetPort of a port that the operator defines.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    trafficDistribution:
                      description: Which members the Service prefers for a client. PreferSameZone and its older name PreferClose prefer members in the client's zone. PreferSameNode prefers a member on the client's node. PreferSameZone and PreferSameNode require Kubernetes 1.34. Defaults to no preference.
                      enum:
                        - PreferClose
                        - PreferSameZone
                        - PreferSameNode
                      type: string
                    type:
                      default: ClusterIP
                      description: 'Type of the Service: ClusterIP, NodePort, or LoadBalancer. Defaults to "ClusterIP".'
                      enum:
                        - ClusterIP
                        - NodePort
                        - LoadBalancer
                      type: string
                  type: object
                disruption:
                  default:
                    podDisruptionBudget: Auto
                  description: Protects the cluster while nodes are drained.
                  properties:
                    podDisruptionBudget:
                      default: Auto
                      description: 'Whether the operator creates a PodDisruptionBudget that keeps evictions from breaking the quorum: Auto or Disabled. With Auto, a cluster of one member has a budget only while its PersistentVolumeClaim is being deleted. Defaults to "Auto".'
                      enum:
                        - Auto
                        - Disabled
                      type: string
                  type: object
                follow:
                  description: Makes a new cluster a read-only copy of another cluster, called the source. The copy receives every change until you make it writable, for example with kubectl quorate switch. Set exactly one of etcd and cluster. If this field is set, bootstrap has no effect.
                  properties:
                    cluster:
                      description: A Quorate cluster to copy, as a standby or a read replica. Set exactly one of clusterRef and endpoints.
                      properties:
                        clusterRef:
                          description: The QuorateCluster to copy, in the same namespace. The operator finds its addresses and certificates, so omit tlsSecretRef, serverName, and userSecretRef.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                        endpoints:
                          description: Client URLs of the members of the source cluster, each with its port, such as "https://10.0.0.5:2379".
                          items:
                            description: Client URL of one member of the source cluster.
                            maxLength: 512
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: must be a client URL with its port, such as "https://10.0.0.5:2379"
                                rule: self.matches('^https?://([A-Za-z0-9._-]+|\\[[0-9a-fA-F:]+\\]):[0-9]{1,5}$')
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        maxStaleness:
                          default: 0s
                          description: How far this copy can lag behind the source cluster before it rejects serializable reads, as a duration such as "5s". Use at least "2s", or "0s" for no limit. Defaults to "0s".
                          maxLength: 32
                          type: string
                          x-kubernetes-validations:
                            - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                              rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                        serverName:
                          description: The name to expect in the source cluster's certificates. Defaults to the host of each URL.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                        tlsSecretRef:
                          description: A Secret for TLS connections to the source cluster. It has the key ca.crt, and also tls.crt and tls.key if the source requires client certificates. If the source has authentication enabled and userSecretRef is omitted, the certificate must belong to a user with the root role.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                        userSecretRef:
                          description: A Secret with the keys username and password, for a user of the source cluster who has the root role.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                      x-kubernetes-validations:
                        - message: "exactly one of follow.cluster.clusterRef and follow.cluster.endpoints must be set: keep one and remove the other"
                          rule: "[has(self.clusterRef), has(self.endpoints)].filter(given, given).size() == 1"
                        - message: "follow.cluster.clusterRef needs no certificate, name or user: remove tlsSecretRef, serverName and userSecretRef, or set endpoints instead"
                          rule: "!has(self.clusterRef) || !(has(self.tlsSecretRef) || has(self.serverName) || has(self.userSecretRef))"
                    etcd:
                      description: An etcd cluster to copy, for example to migrate from it. Requires etcd 3.4 or later.
                      properties:
                        endpoints:
                          description: Client URLs of the members of the source cluster, each with its port, such as "https://10.0.0.5:2379".
                          items:
                            description: Client URL of one member of the source cluster.
                            maxLength: 512
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: must be a client URL with its port, such as "https://10.0.0.5:2379"
                                rule: self.matches('^https?://([A-Za-z0-9._-]+|\\[[0-9a-fA-F:]+\\]):[0-9]{1,5}$')
                          maxItems: 16
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        serverName:
                          description: The name to expect in the source cluster's certificates. Defaults to the host of each URL.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                              rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                        tlsSecretRef:
                          description: A Secret for TLS connections to the source cluster. It has the key ca.crt, and also tls.crt and tls.key if the source requires client certificates. If the source has authentication enabled and userSecretRef is omitted, the certificate must belong to a user with the root role.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                        userSecretRef:
                          description: A Secret with the keys username and password, for a user of the source cluster who has the root role.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                      required:
                        - endpoints
                      type: object
                  type: object
                  x-kubernetes-validations:
                    - message: "exactly one of follow.etcd and follow.cluster must be set: keep one and remove the other"
                      rule: "[has(self.etcd), has(self.cluster)].filter(given, given).size() == 1"
                image:
                  default: {}
                  description: The container image of the members. To choose the image's tag, set spec.version.
                  properties:
                    digest:
                      description: "Digest of the image, as sha256: and 64 hexadecimal digits. If set, nodes pull the image by digest instead of by tag. Requires spec.version, and you must change both together."
                      maxLength: 71
                      type: string
                      x-kubernetes-validations:
                        - message: "must be sha256: and 64 lowercase hexadecimal digits, as the registry shows it"
                          rule: self.matches('^sha256:[0-9a-f]{64}$')
                    pullPolicy:
                      description: "Image pull policy: IfNotPresent, Always, or Never. Defaults to IfNotPresent, or to Never for the placeholder repository in the chart's default values, which the Quorate project does not own."
                      enum:
                        - IfNotPresent
                        - Always
                        - Never
                      type: string
                    pullSecrets:
                      description: Secrets for pulling the image.
                      items:
                        description: A Secret of type kubernetes.io/dockerconfigjson.
                        properties:
                          name:
                            description: Name of the referenced object, which must be in the same namespace.
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                        required:
                          - name
                        type: object
                        x-kubernetes-map-type: atomic
                      maxItems: 8
                      type: array
                      x-kubernetes-list-map-keys:
                        - name
                      x-kubernetes-list-type: map
                    repository:
                      description: Image repository without a tag, such as "registry.example/quorate". Defaults to the repository that the operator is configured with.
                      maxLength: 512
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: 'must be a repository without a tag or digest, such as "registry.example/quorate": the tag is spec.version, and the digest is image.digest'
                          rule: self.matches('^([a-z0-9.-]+(:[0-9]+)?/)?[a-z0-9._-]+(/[a-z0-9._-]+)*$')
                  type: object
                inheritedMetadata:
                  description: Labels and annotations to add to every object that the operator creates for the cluster. Changing them does not restart members.
                  properties:
                    annotations:
                      additionalProperties:
                        description: Value of the annotation.
                        maxLength: 4096
                        type: string
                      description: Annotations to add.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: "names of annotations have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                          rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: "these annotations belong to the operator: quorate.io/. Use others"
                          rule: "!self.exists(key, key.startsWith('quorate.io/'))"
                    labels:
                      additionalProperties:
                        description: Value of the label.
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: "must be the value of a label: letters, digits, hyphens, underscores and dots, with a letter or digit at both ends"
                            rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                      description: Labels to add.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: "names of labels have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                          rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: "these labels belong to the operator: quorate.io/, app.kubernetes.io/name, app.kubernetes.io/instance, app.kubernetes.io/managed-by, app.kubernetes.io/component. Use others"
                          rule: "!self.exists(key, key.startsWith('quorate.io/') || key in ['app.kubernetes.io/name','app.kubernetes.io/instance','app.kubernetes.io/managed-by','app.kubernetes.io/component'])"
                  type: object
                jobTemplate:
                  description: Settings to merge into the backup, verification, and restore Jobs, and into the pod that writes spec.archive. By default, these pods have the same node constraints as the members.
                  properties:
                    metadata:
                      description: Labels and annotations of the Jobs and their pods.
                      properties:
                        annotations:
                          additionalProperties:
                            description: Value of the annotation.
                            maxLength: 4096
                            type: string
                          description: Annotations to add.
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: "names of annotations have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                              rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            - message: "these annotations belong to the operator: quorate.io/. Use others"
                              rule: "!self.exists(key, key.startsWith('quorate.io/'))"
                        labels:
                          additionalProperties:
                            description: Value of the label.
                            maxLength: 63
                            type: string
                            x-kubernetes-validations:
                              - message: "must be the value of a label: letters, digits, hyphens, underscores and dots, with a letter or digit at both ends"
                                rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                          description: Labels to add.
                          maxProperties: 32
                          type: object
                          x-kubernetes-validations:
                            - message: "names of labels have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                              rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                            - message: "these labels belong to the operator: quorate.io/, app.kubernetes.io/name, app.kubernetes.io/instance, app.kubernetes.io/managed-by, app.kubernetes.io/component. Use others"
                              rule: "!self.exists(key, key.startsWith('quorate.io/') || key in ['app.kubernetes.io/name','app.kubernetes.io/instance','app.kubernetes.io/managed-by','app.kubernetes.io/component'])"
                      type: object
                    spec:
                      description: A partial PodSpec, with fields such as nodeSelector, tolerations, priorityClassName, and containers. To change the main container, for example its resources, list a container named transfer.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  type: object
                layoutRevision:
                  description: "Version of the pod template that the operator generates for the members: v1, v2, or v3, which is the newest. From v2 on, a temporary extra member does not count when members are spread over nodes and zones. With v3, members also reject revoked certificates of QuorateUsers, and peers whose certificate lacks the members' host name. Changing this field restarts the members. If omitted, a new cluster gets the newest version. An older cluster gets v3 when a certificate is revoked, or when spec.version changes and you supply the peers' certificate."
                  maxLength: 8
                  type: string
                  x-kubernetes-validations:
                    - message: must be a layout that the operator knows, such as "v1"
                      rule: self.matches('^v[1-9][0-9]*$')
                listeners:
                  description: Additional Services through which clients reach the members, for example from outside Kubernetes.
                  items:
                    description: An additional Service. If memberHostName is set, each member also gets a Service of its own.
                    properties:
                      annotations:
                        additionalProperties:
                          description: Value of the annotation.
                          maxLength: 4096
                          type: string
                        description: Annotations to add to the listener's Services. In a value, {ordinal} is replaced with the number of the member's pod, and {host} with the member's host name.
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                          - message: "names of annotations have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                            rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                          - message: "these annotations belong to the operator: quorate.io/. Use others"
                            rule: "!self.exists(key, key.startsWith('quorate.io/'))"
                      gateways:
                        description: Gateways through which clients reach the members. The operator attaches one TLSRoute for hostNames to them, and one for each member that has its own host name. Each Gateway needs a TLS listener in Passthrough mode that allows routes from the cluster's namespace. Requires Gateway API 1.5 or later, and a DNS name in hostNames.
                        items:
                          description: A Gateway API ParentReference, with fields such as name, namespace, and sectionName.
                          type: object
                          x-kubernetes-preserve-unknown-fields: true
                        maxItems: 8
                        type: array
                        x-kubernetes-list-type: atomic
                      hostNames:
                        description: DNS names and IP addresses by which clients reach this Service. They are added to the members' certificate.
                        items:
                          description: A DNS name, which may begin with *., or an IP address.
                          maxLength: 253
                          minLength: 1
                          type: string
                          x-kubernetes-validations:
                            - message: must be a DNS name or an IP address, such as "kv.example.com", "*.kv.example.com" or "10.0.0.7"
                              rule: self.matches('^(\\*\\.)?[A-Za-z0-9:]([A-Za-z0-9:.-]*[A-Za-z0-9:])?$')
                        maxItems: 32
                        type: array
                        x-kubernetes-list-type: set
                      labels:
                        additionalProperties:
                          description: Value of the label.
                          maxLength: 63
                          type: string
                          x-kubernetes-validations:
                            - message: "must be the value of a label: letters, digits, hyphens, underscores and dots, with a letter or digit at both ends"
                              rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                        description: Labels to add to the Service.
                        maxProperties: 32
                        type: object
                        x-kubernetes-validations:
                          - message: "names of labels have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                            rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                          - message: "these labels belong to the operator: quorate.io/, app.kubernetes.io/name, app.kubernetes.io/instance, app.kubernetes.io/managed-by, app.kubernetes.io/component. Use others"
                            rule: "!self.exists(key, key.startsWith('quorate.io/') || key in ['app.kubernetes.io/name','app.kubernetes.io/instance','app.kubernetes.io/managed-by','app.kubernetes.io/component'])"
                      memberHostName:
                        description: Pattern for the host name of each member, such as "kv-{ordinal}.example.com", for clients that connect to individual members. {ordinal} is replaced with the number of the pod. If set, each member gets a Service named <cluster>-<name>-<ordinal>.
                        maxLength: 200
                        type: string
                        x-kubernetes-validations:
                          - message: must be a DNS name with {ordinal}, such as "kv-{ordinal}.example.com"
                            rule: self.matches('^[a-z0-9.-]*\\{ordinal\\}[a-z0-9.-]*$')
                      name:
                        description: Name of the listener. Its Service is named <cluster>-<name>. Must not be client or peers.
                        maxLength: 15
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit
                            rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                          - message: "must not be client or peers: the cluster has Services of these names"
                            rule: "!(self in ['client', 'peers'])"
                      spec:
                        description: A partial ServiceSpec to merge into the Service, with fields such as ipFamilyPolicy, externalTrafficPolicy, and loadBalancerSourceRanges. It cannot change the selector, or the targetPort of a port that the operator defines.
                        type: object
                        x-kubernetes-preserve-unknown-fields: true
                      type:
                        default: LoadBalancer
                        description: 'Type of the Service: ClusterIP, NodePort, or LoadBalancer. Defaults to "LoadBalancer".'
                        enum:
                          - ClusterIP
                          - NodePort
                          - LoadBalancer
                        type: string
                    required:
                      - name
                    type: object
                    x-kubernetes-validations:
                      - fieldPath: .hostNames
                        message: "gateways choose the members by name: set hostNames too"
                        rule: "!has(self.gateways) || self.gateways.size() == 0 || (has(self.hostNames) && self.hostNames.size() > 0)"
                  maxItems: 8
                  type: array
                  x-kubernetes-list-map-keys:
                    - name
                  x-kubernetes-list-type: map
                monitoring:
                  default:
                    podMonitor: IfAvailable
                    rules: IfAvailable
                  description: Objects to create for the Prometheus Operator, if it is installed.
                  properties:
                    labels:
                      additionalProperties:
                        description: Value of the label.
                        maxLength: 63
                        type: string
                      description: Labels to add to the PodMonitor and the PrometheusRule, so that your Prometheus selects them.
                      maxProperties: 16
                      type: object
                    podMonitor:
                      default: IfAvailable
                      description: Whether to create a PodMonitor for the members. IfAvailable creates one if the PodMonitor CRD is installed, and Disabled never does. Defaults to "IfAvailable".
                      enum:
                        - IfAvailable
                        - Disabled
                      type: string
                    rules:
                      default: IfAvailable
                      description: Whether to create a PrometheusRule with the cluster's alerts. IfAvailable creates one if the PrometheusRule CRD is installed, and Disabled never does. Defaults to "IfAvailable".
                      enum:
                        - IfAvailable
                        - Disabled
                      type: string
                  type: object
                networkPolicy:
                  default: Enabled
                  description: 'Whether the operator creates a NetworkPolicy for the members: Enabled or Disabled. The policy allows only members to reach the peer port, and enforces allowedClients. Defaults to "Enabled".'
                  enum:
                    - Enabled
                    - Disabled
                  type: string
                paused:
                  default: false
                  description: If true, the operator makes no changes to the cluster, and only updates its status. Defaults to false.
                  type: boolean
                peerService:
                  description: Settings for the headless Service <cluster>-peers, which gives each member its DNS name.
                  properties:
                    annotations:
                      additionalProperties:
                        description: Value of the annotation.
                        maxLength: 4096
                        type: string
                      description: Annotations to add to the Service.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: "names of annotations have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                          rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: "these annotations belong to the operator: quorate.io/. Use others"
                          rule: "!self.exists(key, key.startsWith('quorate.io/'))"
                    labels:
                      additionalProperties:
                        description: Value of the label.
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: "must be the value of a label: letters, digits, hyphens, underscores and dots, with a letter or digit at both ends"
                            rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                      description: Labels to add to the Service.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: "names of labels have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                          rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: "these labels belong to the operator: quorate.io/, app.kubernetes.io/name, app.kubernetes.io/instance, app.kubernetes.io/managed-by, app.kubernetes.io/component. Use others"
                          rule: "!self.exists(key, key.startsWith('quorate.io/') || key in ['app.kubernetes.io/name','app.kubernetes.io/instance','app.kubernetes.io/managed-by','app.kubernetes.io/component'])"
                    spec:
                      description: A partial ServiceSpec to merge into the Service, with fields such as ipFamilyPolicy, externalTrafficPolicy, and loadBalancerSourceRanges. It cannot change the selector, or the targetPort of a port that the operator defines.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  type: object
                podTemplate:
                  description: Settings to merge into the members' pods. They cannot change the names, ports, probes, and volumes that the operator sets.
                  properties:
                    metadata:
                      description: Labels and annotations to add to the members' pods.
                      properties:
                        annotations:
                          additionalProperties:
                            description: Value of the annotation.
                            maxLength: 4096
                            type: string
                          description: Annotations to add to the pods. Keys must not begin with quorate.io/.
                          maxProperties: 64
                          type: object
                          x-kubernetes-validations:
                            - message: "annotations that begin with quorate.io/ belong to the operator: use another prefix"
                              rule: "!self.exists(key, key.startsWith('quorate.io/'))"
                        labels:
                          additionalProperties:
                            description: Value of the label.
                            maxLength: 63
                            type: string
                          description: Labels to add to the pods. Keys must not begin with quorate.io/ or app.kubernetes.io/.
                          maxProperties: 64
                          type: object
                          x-kubernetes-validations:
                            - message: "labels that begin with quorate.io/ or app.kubernetes.io/ belong to the operator: use another prefix"
                              rule: "!self.exists(key, key.startsWith('quorate.io/') || key.startsWith('app.kubernetes.io/'))"
                      type: object
                    spec:
                      description: A partial PodSpec, with fields such as nodeSelector, tolerations, priorityClassName, and containers. To change the member's container, for example its resources, list a container named quorate.
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                  type: object
                repair:
                  default:
                    maxRecreates: 3
                    mode: Automatic
                    notReadyAfter: 5m
                    onDataLoss: Replace
                    onQuorumLoss: Manual
                  description: Controls which failures the operator repairs automatically.
                  properties:
                    compareMembers:
                      description: "How often the operator compares the hashes of the members' data as a routine: Daily or Never. Defaults to Daily. Each member reads its whole database for that. With either value, the operator also compares them after a member has joined, before a healthy member leaves, and when a backup has seen a difference."
                      enum:
                        - Daily
                        - Never
                      type: string
                    maxRecreates:
                      default: 3
                      description: How many times the operator recreates the pod of an unready member. If the member still keeps crashing after that, it is treated as having lost its data, and onDataLoss applies. Defaults to 3.
                      format: int32
                      maximum: 10
                      minimum: 0
                      type: integer
                    mode:
                      default: Automatic
                      description: Whether the operator repairs the cluster. With Automatic, it recreates unready pods, replaces broken members, and frees space after a NOSPACE alarm. With Manual, it only reports these problems. Defaults to "Automatic".
                      enum:
                        - Automatic
                        - Manual
                      type: string
                    notReadyAfter:
                      default: 5m
                      description: How long a member can be unready before its pod is recreated, as a duration from "30s" to "24h". Defaults to "5m".
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                        - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                          rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                        - message: "must be from 30s to 24h: sooner, a restart would look like a loss"
                          rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || (duration(self) >= duration('30s') && duration(self) <= duration('24h'))"
                    onDataLoss:
                      default: Replace
                      description: What to do if a member's volume is lost, empty, or damaged, and the other members have a quorum. With Replace, a new member with an empty volume joins in its place. With Manual, the operator waits for you to create a QuorateTask with replaceMember. Defaults to "Replace".
                      enum:
                        - Replace
                        - Manual
                      type: string
                    onQuorumLoss:
                      default: Manual
                      description: What to do if a majority of the members is lost. The only value is Manual, which waits for you to create a QuorateTask with recoverQuorum. Defaults to "Manual".
                      enum:
                        - Manual
                      type: string
                  type: object
                replicas:
                  default: 3
                  description: Number of members. Must be 1, 3, 5, or 7, unless unsafe.evenReplicas is true. A value of 0 hibernates the cluster, which stops the pods and keeps the volumes until you raise the value again. Defaults to 3.
                  format: int32
                  maximum: 7
                  minimum: 0
                  type: integer
                scheduling:
                  default:
                    hosts: Preferred
                    zones: Preferred
                  description: How members are spread over nodes and zones.
                  properties:
                    hosts:
                      default: Preferred
                      description: Whether members run on different nodes. With Required, a pod stays Pending until it has a node of its own. With Preferred, members share a node if necessary. Ignored sets no rule. Defaults to "Preferred".
                      enum:
                        - Required
                        - Preferred
                        - Ignored
                      type: string
                    zones:
                      default: Preferred
                      description: Whether members are spread evenly across zones. With Required, a pod stays Pending if it would make the spread uneven. With Preferred, it is scheduled anyway. Ignored sets no rule. Defaults to "Preferred".
                      enum:
                        - Required
                        - Preferred
                        - Ignored
                      type: string
                  type: object
                server:
                  default:
                    autoCompaction:
                      mode: Periodic
                      retention: 5m
                    electionTimeout: 1s
                    heartbeatInterval: 100ms
                  description: Settings of the Quorate server that each member runs.
                  properties:
                    autoCompaction:
                      default:
                        mode: Periodic
                        retention: 5m
                      description: Automatic compaction, which limits how long old revisions of keys are kept.
                      properties:
                        mode:
                          default: Periodic
                          description: How the retention field is interpreted. Periodic keeps history for a length of time, and Revision keeps a number of revisions. Defaults to "Periodic".
                          enum:
                            - Periodic
                            - Revision
                          type: string
                        retention:
                          default: 5m
                          description: How much history to keep. In Periodic mode, this is a duration such as "5m". In Revision mode, it is a number of revisions such as "10000". "0" keeps all history. Defaults to "5m".
                          maxLength: 32
                          minLength: 1
                          type: string
                      type: object
                      x-kubernetes-validations:
                        - fieldPath: .retention
                          message: 'retention must be a duration such as "5m" where mode is Periodic: give it a unit, or set mode to Revision'
                          rule: self.mode != 'Periodic' || self.retention == '0' || self.retention.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                        - fieldPath: .retention
                          message: 'retention must be a number of revisions such as "10000" where mode is Revision: set one, or set mode to Periodic'
                          rule: self.mode != 'Revision' || self.retention.matches('^(0|[1-9][0-9]{0,17})$')
                    electionTimeout:
                      default: 1s
                      description: How long a follower waits for the leader before it starts an election, as a duration such as "2s". Must be at least five times heartbeatInterval, and at most 50s. Defaults to "1s".
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                        - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                          rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                    extraArgs:
                      additionalProperties:
                        description: Value of the flag.
                        maxLength: 1024
                        type: string
                      description: Additional command-line flags for the members. Each key is the name of a flag without the leading hyphens, such as "snapshot-count". Flags that the operator sets are not allowed.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: names of flags are written without leading hyphens, such as "snapshot-count"
                          rule: self.all(flag, flag.matches('^[a-z][a-z0-9-]{0,63}$'))
                        - message: "the operator sets names, addresses, membership, TLS, quota, compaction, timing and data directories: remove these flags and use the fields of the spec"
                          rule: "!self.exists(flag, flag in ['name','data-dir','wal-dir','listen-client-urls','listen-peer-urls','listen-client-http-urls','listen-metrics-urls','heartbeat-interval','election-timeout','strict-reconfig-check','max-learners','unsafe-no-fsync','initial-advertise-peer-urls','initial-cluster','initial-cluster-state','initial-cluster-token','advertise-client-urls','boot-dir','force-new-cluster','discovery-srv','discovery-endpoints','discovery-token','discovery','cert-file','key-file','client-cert-file','client-key-file','trusted-ca-file','client-cert-auth','client-cert-allowed-hostname','auto-tls','client-allow-plaintext','peer-cert-file','peer-key-file','peer-client-cert-file','peer-client-key-file','peer-trusted-ca-file','peer-client-cert-auth','peer-cert-allowed-cn','peer-cert-allowed-hostname','peer-auto-tls','peer-allow-plaintext','client-cert-allowed-cn','peer-skip-client-san-verification','quota-backend-bytes','prefix-limits','auto-compaction-mode','auto-compaction-retention','follow-endpoints','follow-trusted-ca-file','follow-cert-file','follow-key-file','follow-server-name','follow-user','follow-password-file','follow-max-staleness','config-file','experimental-peer-skip-client-san-verification'])"
                    heartbeatInterval:
                      default: 100ms
                      description: Time between two Raft heartbeats from the leader, as a duration such as "250ms". Must be at least 10ms. Defaults to "100ms".
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                        - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                          rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                    prefixLimits:
                      description: Size limits for key prefixes, which keep one prefix from filling the whole database. Requires Quorate 0.2 or later. A change restarts the members one at a time, within update.windows if you have set any.
                      items:
                        description: A size limit for one prefix. Above the limit, the cluster rejects writes that add keys under the prefix or make them noticeably larger.
                        properties:
                          prefix:
                            description: The key prefix, such as "/registry/example.com/widgets/".
                            maxLength: 512
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: must be printable ASCII without spaces, commas, or dollar signs
                                rule: self.matches('^[!-#%-+.-~-]+$')
                          size:
                            anyOf:
                              - type: integer
                              - type: string
                            description: Maximum total size of the keys and values under the prefix, such as "512Mi". Old revisions do not count. Must be at least 1Ki.
                            maxLength: 64
                            minimum: 1024
                            pattern: ^([+-]?)(\d+(?:\.\d*)?|\.\d+)(?:(Ki|Mi|Gi|Ti|Pi|Ei|[numkMGTPE])|[eE]([+-]?\d{1,3}))?$
                            x-kubernetes-int-or-string: true
                        required:
                          - prefix
                          - size
                        type: object
                      maxItems: 32
                      type: array
                      x-kubernetes-list-map-keys:
                        - prefix
                      x-kubernetes-list-type: map
                    quotaBackend:
                      anyOf:
                        - type: integer
                        - type: string
                      description: 'Database size at which the cluster raises the NOSPACE alarm and rejects writes, such as "2Gi". Must be at least 16Mi, and less than half of storage.size. For a cluster that starts empty, the default leaves room for a restore: (storage.size - 1Gi) / 4, but at least an eighth of storage.size. For a cluster that gets its data from elsewhere, or was created before 0.6.0, the default is 40% of storage.size.'
                      maxLength: 64
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'must be a quantity, such as "8Gi": a number and Ki, Mi, Gi or Ti'
                          rule: isQuantity(string(self))
                        - message: "must be at least 16Mi: a smaller database is full at once"
                          rule: "!isQuantity(string(self)) || quantity(string(self)).compareTo(quantity('16Mi')) >= 0"
                  type: object
                  x-kubernetes-validations:
                    - fieldPath: .electionTimeout
                      message: "electionTimeout must be at least five times heartbeatInterval: raise it, or lower heartbeatInterval"
                      rule: "!self.heartbeatInterval.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || !self.electionTimeout.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self.electionTimeout).getMilliseconds() >= 5 * duration(self.heartbeatInterval).getMilliseconds()"
                    - fieldPath: .electionTimeout
                      message: "electionTimeout must be at most 50s: lower it"
                      rule: "!self.electionTimeout.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self.electionTimeout) <= duration('50s')"
                    - fieldPath: .heartbeatInterval
                      message: "heartbeatInterval must be at least 10ms: raise it"
                      rule: "!self.heartbeatInterval.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self.heartbeatInterval) >= duration('10ms')"
                storage:
                  description: The persistent volume of each member.
                  properties:
                    accessMode:
                      description: "Access mode of the volumes: ReadWriteOncePod or ReadWriteOnce. A cluster keeps the mode that it was created with, which status.accessMode shows. Defaults to ReadWriteOnce, unless existing volumes have the other mode."
                      enum:
                        - ReadWriteOncePod
                        - ReadWriteOnce
                      type: string
                    annotations:
                      additionalProperties:
                        description: Value of the annotation.
                        maxLength: 4096
                        type: string
                      description: Annotations to add to the PersistentVolumeClaims, for example for tools that resize or back up volumes.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: "names of annotations have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                          rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: "these annotations belong to the operator: quorate.io/. Use others"
                          rule: "!self.exists(key, key.startsWith('quorate.io/'))"
                    labels:
                      additionalProperties:
                        description: Value of the label.
                        maxLength: 63
                        type: string
                        x-kubernetes-validations:
                          - message: "must be the value of a label: letters, digits, hyphens, underscores and dots, with a letter or digit at both ends"
                            rule: self.matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$')
                      description: Labels to add to the PersistentVolumeClaims.
                      maxProperties: 32
                      type: object
                      x-kubernetes-validations:
                        - message: "names of labels have letters, digits, hyphens, underscores and dots, and may have a prefix: example.org/team"
                          rule: self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))
                        - message: "these labels belong to the operator: quorate.io/, app.kubernetes.io/name, app.kubernetes.io/instance, app.kubernetes.io/managed-by, app.kubernetes.io/component. Use others"
                          rule: "!self.exists(key, key.startsWith('quorate.io/') || key in ['app.kubernetes.io/name','app.kubernetes.io/instance','app.kubernetes.io/managed-by','app.kubernetes.io/component'])"
                    retention:
                      default:
                        onDelete: Retain
                        onScaleIn: Delete
                      description: Whether the members' volumes are kept or deleted when you scale down, and when you delete the QuorateCluster.
                      properties:
                        onDelete:
                          default: Retain
                          description: What happens to the PersistentVolumeClaims when the QuorateCluster is deleted. Retain keeps them, and a new cluster with the same name reuses their data. Delete deletes them. Defaults to "Retain".
                          enum:
                            - Retain
                            - Delete
                          type: string
                        onScaleIn:
                          default: Delete
                          description: What happens to a member's PersistentVolumeClaim when scaling down removes the member. Delete deletes the claim. Retain keeps it, and you must delete it before you scale up again. Defaults to "Delete".
                          enum:
                            - Delete
                            - Retain
                          type: string
                      type: object
                    size:
                      anyOf:
                        - type: integer
                        - type: string
                      description: Size of each volume, such as "8Gi". Must be at least 256Mi, and more than twice server.quotaBackend. If you raise the size, the volumes grow in place. To apply a smaller size, create a QuorateTask with moveVolumes.
                      maxLength: 64
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: 'must be a quantity, such as "8Gi": a number and Ki, Mi, Gi or Ti'
                          rule: isQuantity(string(self))
                        - message: "must be at least 256Mi: a smaller volume has no room for the log and snapshots"
                          rule: "!isQuantity(string(self)) || quantity(string(self)).compareTo(quantity('256Mi')) >= 0"
                    storageClassName:
                      description: StorageClass of the volumes. To apply a change to existing members, create a QuorateTask with moveVolumes. If omitted, a new cluster uses the default class, and an existing cluster keeps its class.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                    volumeAttributesClassName:
                      description: VolumeAttributesClass of the volumes, for example one with more IOPS. A change is applied in place. If omitted, the operator leaves the class unchanged.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  required:
                    - size
                  type: object
                  x-kubernetes-validations:
                    - fieldPath: .accessMode
                      message: "storage.accessMode cannot be changed: volumes keep their mode; restore a backup into a new cluster"
                      rule: "!has(self.accessMode) || !has(oldSelf.accessMode) || self.accessMode == oldSelf.accessMode"
                tls:
                  description: TLS settings. By default, clients and members use mutual TLS with certificates that the operator issues. You can change these settings while the cluster runs.
                  properties:
                    authorityOverlap:
                      default: 24h
                      description: How long each of the two waits lasts when a certificate authority (CA) of the client port is replaced, as a duration such as "48h". Both CAs are trusted during the waits. Members switch to new certificates after the first wait, and the old CA is removed after the second. For a CA that you supply, the first wait takes at most half of the time until the certificate in use expires. A client that does not reload the Secret <cluster>-client-tls must restart once during each wait. Must be at most 720h. Defaults to "24h".
                      maxLength: 32
                      type: string
                      x-kubernetes-validations:
                        - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                          rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                        - message: must be at most 720h
                          rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self) <= duration('720h')"
                    client:
                      default:
                        mode: Mutual
                        names: All
                      description: TLS between clients and members.
                      properties:
                        extraNames:
                          description: Additional DNS names and IP addresses by which clients reach the members. They are added to the members' certificate.
                          items:
                            description: A DNS name, which may begin with *., or an IP address.
                            maxLength: 253
                            minLength: 1
                            type: string
                            x-kubernetes-validations:
                              - message: must be a DNS name or an IP address, such as "kv.example.com", "*.kv.example.com" or "10.0.0.7"
                                rule: self.matches('^(\\*\\.)?[A-Za-z0-9:]([A-Za-z0-9:.-]*[A-Za-z0-9:])?$')
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: set
                        issuer:
                          description: The issuer of the certificates that members present on these connections. Set exactly one of operatorCA, certManager, and secretRef. Defaults to operatorCA.
                          properties:
                            certManager:
                              description: Gets the certificate from cert-manager. The operator creates a Certificate resource.
                              properties:
                                caSecretRef:
                                  description: A Secret with the issuer's CA certificate in the key ca.crt. Needed only for a private CA whose issuer does not return that certificate.
                                  properties:
                                    name:
                                      description: Name of the referenced object, which must be in the same namespace.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                  required:
                                    - name
                                  type: object
                                  x-kubernetes-map-type: atomic
                                commonName:
                                  description: Common name (CN) in the certificate's subject, for issuers such as Vault that require one. Must not be root, because a client with this certificate can log in as the etcd user with this name.
                                  maxLength: 64
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: "must not be root: the certificate could log in as root. Use a host name"
                                      rule: self != 'root'
                                duration:
                                  description: How long the certificate is valid, as a duration such as "720h". Must be at least 1h. Defaults to 90 days, as in cert-manager.
                                  maxLength: 32
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                                      rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                                    - message: must be a duration of at least 1h
                                      rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self) >= duration('1h')"
                                issuerRef:
                                  description: The cert-manager issuer that signs the certificate.
                                  properties:
                                    group:
                                      default: cert-manager.io
                                      description: API group of the issuer. Defaults to "cert-manager.io".
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    kind:
                                      default: Issuer
                                      description: Kind of the issuer, such as Issuer or ClusterIssuer. Defaults to "Issuer".
                                      maxLength: 63
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a kind, such as Issuer or ClusterIssuer
                                          rule: self.matches('^[A-Z][A-Za-z0-9]*$')
                                    name:
                                      description: Name of the issuer.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                  required:
                                    - name
                                  type: object
                                organizations:
                                  description: Organization names (O) in the certificate's subject, for issuers whose policy requires them.
                                  items:
                                    description: An organization name (O) to put in the certificate's subject.
                                    maxLength: 64
                                    minLength: 1
                                    type: string
                                  maxItems: 8
                                  type: array
                                  x-kubernetes-list-type: atomic
                                privateKey:
                                  description: Settings of the certificate's private key. Defaults to a 256-bit ECDSA key.
                                  properties:
                                    algorithm:
                                      default: ECDSA
                                      description: 'Algorithm of the private key: ECDSA or RSA. HashiCorp Vault issuers accept only RSA by default. Defaults to "ECDSA".'
                                      enum:
                                        - ECDSA
                                        - RSA
                                      type: string
                                    size:
                                      description: "Size of the private key in bits: 256, 384, or 521 for ECDSA, and 2048 to 8192 for RSA. Defaults to 256 for ECDSA, and to 2048 for RSA."
                                      format: int32
                                      maximum: 8192
                                      minimum: 256
                                      type: integer
                                  type: object
                                  x-kubernetes-validations:
                                    - message: size must be 256, 384 or 521 for ECDSA, and at least 2048 for RSA
                                      rule: "!has(self.size) || (has(self.algorithm) && self.algorithm == 'RSA' ? self.size >= 2048 : self.size in [256, 384, 521])"
                                renewBefore:
                                  description: How long before expiry to renew the certificate, as a duration such as "240h". Must be at least 5m. Defaults to a third of its lifetime.
                                  maxLength: 32
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                                      rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                                    - message: must be a duration of at least 5m
                                      rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self) >= duration('5m')"
                              required:
                                - issuerRef
                              type: object
                              x-kubernetes-validations:
                                - message: renewBefore must be shorter than duration, which is 2160h if absent
                                  rule: "!has(self.renewBefore) || !self.renewBefore.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || (has(self.duration) ? !self.duration.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self.renewBefore) < duration(self.duration) : duration(self.renewBefore) < duration('2160h'))"
                            operatorCA:
                              description: Uses a certificate authority that the operator creates for this cluster. It is in the Secret <cluster>-ca for the client port, and in <cluster>-peer-authority for the peer port. To choose it, set this field to {}.
                              type: object
                            secretRef:
                              description: Uses your own Secret with the keys tls.crt, tls.key, and ca.crt. Members reload the Secret when it changes. The certificate must be valid for *.<cluster>-peers.<namespace>.svc.<domain>. A certificate for the client port must also be valid for <cluster>-client.<namespace>.svc.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-validations:
                            - message: "exactly one of operatorCA, certManager and secretRef must be set: keep one issuer and remove the others"
                              rule: "[has(self.operatorCA), has(self.certManager), has(self.secretRef)].filter(given, given).size() == 1"
                        mode:
                          default: Mutual
                          description: Whether clients must present a certificate. With Mutual, they must. With Server, only the members present one. Defaults to "Mutual".
                          enum:
                            - Mutual
                            - Server
                          type: string
                        names:
                          default: All
                          description: Which names the members' certificate is valid for, besides those in extraNames and spec.listeners. All adds the short and full DNS names of the cluster's Services, localhost, and the loopback addresses. Services adds only the full DNS names. ExtraNames adds none, which public (ACME) CAs require, so clients must connect by one of your own names. Defaults to "All".
                          enum:
                            - All
                            - Services
                            - ExtraNames
                          type: string
                        trustedCAs:
                          description: The CAs that vouch for clients, besides the operator's own. Whoever gets a certificate from one of them can log in as any user, including root. If omitted or empty, only the certificates that the operator issues are accepted. Public CAs are never trusted.
                          items:
                            description: A CA that vouches for clients. Set exactly one of issuer and secretRef.
                            properties:
                              issuer:
                                description: The CA of tls.client.issuer. To choose it, set this field to {}.
                                type: object
                              secretRef:
                                description: A Secret with CA certificates in the key ca.crt. If tls.crt has an intermediate CA, as in a Secret from cert-manager, only that CA is trusted.
                                properties:
                                  name:
                                    description: Name of the referenced object, which must be in the same namespace.
                                    maxLength: 253
                                    minLength: 1
                                    type: string
                                    x-kubernetes-validations:
                                      - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                        rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                required:
                                  - name
                                type: object
                                x-kubernetes-map-type: atomic
                            type: object
                            x-kubernetes-validations:
                              - message: "exactly one of issuer and secretRef must be set: use one item for each of them"
                                rule: "[has(self.issuer), has(self.secretRef)].filter(given, given).size() == 1"
                          maxItems: 8
                          type: array
                          x-kubernetes-list-type: atomic
                      type: object
                      x-kubernetes-validations:
                        - message: "names is ExtraNames, and there are none: add extraNames"
                          rule: "!has(self.names) || self.names != 'ExtraNames' || (has(self.extraNames) && size(self.extraNames) > 0)"
                    peer:
                      description: TLS between members, which is always mutual.
                      properties:
                        issuer:
                          description: The issuer of the certificates that members present on these connections. Set exactly one of operatorCA, certManager, and secretRef. Defaults to operatorCA.
                          properties:
                            certManager:
                              description: Gets the certificate from cert-manager. The operator creates a Certificate resource.
                              properties:
                                caSecretRef:
                                  description: A Secret with the issuer's CA certificate in the key ca.crt. Needed only for a private CA whose issuer does not return that certificate.
                                  properties:
                                    name:
                                      description: Name of the referenced object, which must be in the same namespace.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                  required:
                                    - name
                                  type: object
                                  x-kubernetes-map-type: atomic
                                commonName:
                                  description: Common name (CN) in the certificate's subject, for issuers such as Vault that require one. Must not be root, because a client with this certificate can log in as the etcd user with this name.
                                  maxLength: 64
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: "must not be root: the certificate could log in as root. Use a host name"
                                      rule: self != 'root'
                                duration:
                                  description: How long the certificate is valid, as a duration such as "720h". Must be at least 1h. Defaults to 90 days, as in cert-manager.
                                  maxLength: 32
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                                      rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                                    - message: must be a duration of at least 1h
                                      rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self) >= duration('1h')"
                                issuerRef:
                                  description: The cert-manager issuer that signs the certificate.
                                  properties:
                                    group:
                                      default: cert-manager.io
                                      description: API group of the issuer. Defaults to "cert-manager.io".
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                    kind:
                                      default: Issuer
                                      description: Kind of the issuer, such as Issuer or ClusterIssuer. Defaults to "Issuer".
                                      maxLength: 63
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a kind, such as Issuer or ClusterIssuer
                                          rule: self.matches('^[A-Z][A-Za-z0-9]*$')
                                    name:
                                      description: Name of the issuer.
                                      maxLength: 253
                                      minLength: 1
                                      type: string
                                      x-kubernetes-validations:
                                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                                  required:
                                    - name
                                  type: object
                                organizations:
                                  description: Organization names (O) in the certificate's subject, for issuers whose policy requires them.
                                  items:
                                    description: An organization name (O) to put in the certificate's subject.
                                    maxLength: 64
                                    minLength: 1
                                    type: string
                                  maxItems: 8
                                  type: array
                                  x-kubernetes-list-type: atomic
                                privateKey:
                                  description: Settings of the certificate's private key. Defaults to a 256-bit ECDSA key.
                                  properties:
                                    algorithm:
                                      default: ECDSA
                                      description: 'Algorithm of the private key: ECDSA or RSA. HashiCorp Vault issuers accept only RSA by default. Defaults to "ECDSA".'
                                      enum:
                                        - ECDSA
                                        - RSA
                                      type: string
                                    size:
                                      description: "Size of the private key in bits: 256, 384, or 521 for ECDSA, and 2048 to 8192 for RSA. Defaults to 256 for ECDSA, and to 2048 for RSA."
                                      format: int32
                                      maximum: 8192
                                      minimum: 256
                                      type: integer
                                  type: object
                                  x-kubernetes-validations:
                                    - message: size must be 256, 384 or 521 for ECDSA, and at least 2048 for RSA
                                      rule: "!has(self.size) || (has(self.algorithm) && self.algorithm == 'RSA' ? self.size >= 2048 : self.size in [256, 384, 521])"
                                renewBefore:
                                  description: How long before expiry to renew the certificate, as a duration such as "240h". Must be at least 5m. Defaults to a third of its lifetime.
                                  maxLength: 32
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a duration with its units, such as "100ms", "5m" or "1h30m"
                                      rule: self.matches('^([0-9]+(\\.[0-9]+)?(ms|s|m|h))+$')
                                    - message: must be a duration of at least 5m
                                      rule: "!self.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self) >= duration('5m')"
                              required:
                                - issuerRef
                              type: object
                              x-kubernetes-validations:
                                - message: renewBefore must be shorter than duration, which is 2160h if absent
                                  rule: "!has(self.renewBefore) || !self.renewBefore.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || (has(self.duration) ? !self.duration.matches('^([0-9]+(\\\\.[0-9]+)?(ms|s|m|h))+$') || duration(self.renewBefore) < duration(self.duration) : duration(self.renewBefore) < duration('2160h'))"
                            operatorCA:
                              description: Uses a certificate authority that the operator creates for this cluster. It is in the Secret <cluster>-ca for the client port, and in <cluster>-peer-authority for the peer port. To choose it, set this field to {}.
                              type: object
                            secretRef:
                              description: Uses your own Secret with the keys tls.crt, tls.key, and ca.crt. Members reload the Secret when it changes. The certificate must be valid for *.<cluster>-peers.<namespace>.svc.<domain>. A certificate for the client port must also be valid for <cluster>-client.<namespace>.svc.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-validations:
                            - message: "exactly one of operatorCA, certManager and secretRef must be set: keep one issuer and remove the others"
                              rule: "[has(self.operatorCA), has(self.certManager), has(self.secretRef)].filter(given, given).size() == 1"
                      type: object
                  type: object
                unsafe:
                  default:
                    acceptPlaintext: false
                    compactBeyondRetention: false
                    evenReplicas: false
                    plaintext: false
                    usersWithoutAuth: false
                  description: Allows settings that are unsafe in production.
                  properties:
                    acceptPlaintext:
                      default: false
                      description: If true, a cluster with TLS also serves clients that connect without TLS, and therefore without a certificate. Set this field while clients migrate to or from TLS. Defaults to false.
                      type: boolean
                    compactBeyondRetention:
                      default: false
                      description: If true, the repair of a NOSPACE alarm can discard all history, even if server.autoCompaction has a retention other than the default. Defaults to false.
                      type: boolean
                    evenReplicas:
                      default: false
                      description: "If true, spec.replicas can be even. An even number adds no fault tolerance: four members tolerate one failure, as three do. Defaults to false."
                      type: boolean
                    plaintext:
                      default: false
                      description: If true, TLS is off, both for clients and between members, and spec.tls must be omitted. If you change this field on a running cluster, each pod restarts twice, one at a time. Defaults to false.
                      type: boolean
                    usersWithoutAuth:
                      default: false
                      description: If true, a QuorateUser with limited permissions gets its Secret while authentication is off, although the Secret then gives access to all keys. Set this field to hand out Secrets before you set spec.auth. Defaults to false.
                      type: boolean
                  type: object
                update:
                  default:
                    strategy: Automatic
                    timeZone: Etc/UTC
                  description: Controls when pods are restarted to apply a change. Pods restart one at a time, and the leader restarts last.
                  properties:
                    strategy:
                      default: Automatic
                      description: How a change reaches the pods. With Automatic, the operator restarts them. With Manual, a pod gets the change when you delete it. Defaults to "Automatic".
                      enum:
                        - Automatic
                        - Manual
                      type: string
                    timeZone:
                      default: Etc/UTC
                      description: IANA name of the time zone of update.windows, such as "Europe/Berlin". Defaults to "Etc/UTC".
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                        - message: must be the IANA name of a time zone, such as "Etc/UTC" or "Europe/Berlin"
                          rule: self.matches('^[A-Z][A-Za-z0-9_+-]*(/[A-Za-z0-9_+-]+){0,2}$')
                    windows:
                      description: Weekly time windows in which pods can be restarted to apply a change, such as "Sat 02:00-05:00". If omitted, pods can be restarted at any time.
                      items:
                        description: Days and a time range, such as "Sat 02:00-05:00", "Mon-Fri 22:00-24:00", or "* 03:00-04:00". If the end is earlier than the start, the window ends on the next day.
                        maxLength: 32
                        type: string
                        x-kubernetes-validations:
                          - message: must be days and a time of day, such as "Sat 02:00-05:00", "Mon-Fri 22:00-24:00" or "* 03:00-04:00"
                            rule: self.matches('^(\\*|(Mon|Tue|Wed|Thu|Fri|Sat|Sun)(-(Mon|Tue|Wed|Thu|Fri|Sat|Sun))?) ([01][0-9]|2[0-3]):[0-5][0-9]-(([01][0-9]|2[0-3]):[0-5][0-9]|24:00)$')
                          - message: 'must not end when it begins: move the end, or leave windows away to mean "always"'
                            rule: "!self.matches('(..:..)-(..:..)$') || self.substring(self.size() - 5) != self.substring(self.size() - 11, self.size() - 6)"
                      maxItems: 21
                      type: array
                      x-kubernetes-list-type: set
                  type: object
                version:
                  description: Version of Quorate that the members run, such as "0.6.0", or the image tag of one build, such as "0.6.0-1a2b3c4d". You can upgrade by one minor version at a time. Defaults to the version of the operator that created the cluster.
                  maxLength: 64
                  type: string
                  x-kubernetes-validations:
                    - message: must be major.minor.patch without a leading v, such as "1.4.2" or "1.4.2-1a2b3c4d"
                      rule: self.matches('^(0|[1-9][0-9]*)\\.(0|[1-9][0-9]*)\\.(0|[1-9][0-9]*)(-[0-9A-Za-z-]+(\\.[0-9A-Za-z-]+)*)?$')
              required:
                - storage
              type: object
              x-kubernetes-validations:
                - fieldPath: .replicas
                  message: "replicas must be odd (1, 3, 5 or 7), or 0 to hibernate: an even number survives no more failures than one member fewer. Use an odd number, or set unsafe.evenReplicas"
                  rule: self.replicas == 0 || self.replicas % 2 == 1 || self.unsafe.evenReplicas
                - fieldPath: .storage.size
                  message: "storage.size must be more than twice server.quotaBackend, since defragmentation and restores write a second copy: raise storage.size, or lower server.quotaBackend"
                  rule: "!has(self.server.quotaBackend) || !isQuantity(string(self.server.quotaBackend)) || !isQuantity(string(self.storage.size)) || quantity(string(self.storage.size)).compareTo(quantity(string(self.server.quotaBackend)).add(quantity(string(self.server.quotaBackend)))) > 0"
                - fieldPath: .tls
                  message: "tls and unsafe.plaintext are mutually exclusive: remove one"
                  rule: "!self.unsafe.plaintext || !has(self.tls)"
                - fieldPath: .unsafe.acceptPlaintext
                  message: "unsafe.acceptPlaintext is for a cluster with TLS, and unsafe.plaintext has none: remove one of them"
                  rule: "!self.unsafe.plaintext || !self.unsafe.acceptPlaintext"
                - fieldPath: .version
                  message: "image.digest needs version, by which the operator checks upgrades: set it to the version in that image"
                  rule: "!has(self.image.digest) || has(self.version)"
                - fieldPath: .bootstrap
                  message: "bootstrap.restoreNewest has nowhere to look: set archive, or bootstrap.restoreNewest.backups"
                  rule: "!has(self.bootstrap) || !has(self.bootstrap.restoreNewest) || has(self.bootstrap.restoreNewest.backups) || has(self.archive)"
            status:
              default:
                observedGeneration: 0
              description: The observed state of the cluster.
              properties:
                accessMode:
                  description: "Access mode of the members' volumes: ReadWriteOncePod or ReadWriteOnce."
                  enum:
                    - ReadWriteOncePod
                    - ReadWriteOnce
                  type: string
                alarms:
                  description: The etcd alarms that are active.
                  items:
                    description: The type of the alarm, NOSPACE or CORRUPT, followed by the hexadecimal ID of the member that it is for.
                    maxLength: 253
                    type: string
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: set
                archive:
                  description: The state of the continuous backup that spec.archive configures. Updated at most once a minute. Run kubectl quorate archive for current values.
                  properties:
                    difference:
                      description: Set if the members had different data when one of them was chosen for a snapshot. The operator then compares them at once.
                      properties:
                        members:
                          description: The members whose data was not the most common.
                          items:
                            description: Name of a member.
                            maxLength: 253
                            type: string
                          maxItems: 32
                          type: array
                          x-kubernetes-list-type: atomic
                        time:
                          description: When the difference was seen.
                          format: date-time
                          type: string
                      required:
                        - time
                        - members
                      type: object
                    gaps:
                      description: Time ranges that the cluster cannot be restored to, because their changes are missing from the archive. Lists the latest 16.
                      items:
                        description: A gap in the archive.
                        properties:
                          from:
                            description: When the gap in the archive begins. The cluster cannot be restored to a time inside the gap.
                            format: date-time
                            type: string
                          to:
                            description: When the gap in the archive ends. The cluster cannot be restored to a time inside the gap.
                            format: date-time
                            type: string
                        required:
                          - from
                          - to
                        type: object
                      maxItems: 16
                      type: array
                      x-kubernetes-list-type: atomic
                    lagSeconds:
                      description: How many seconds the archive was behind the cluster when this status was last updated.
                      format: int64
                      minimum: 0
                      type: integer
                    leftBehind:
                      description: Other clusters that have data in the same directory, which this cluster did not get. See the HistoryLeftBehind condition of the QuorateCluster.
                      items:
                        description: The last state of another cluster.
                        properties:
                          afterDismissal:
                            description: Whether an earlier state of that cluster was dismissed.
                            type: boolean
                          clusterID:
                            description: ID of the other cluster, in hexadecimal.
                            maxLength: 16
                            type: string
                          key:
                            description: The file of its newest backup. Not set for an archive.
                            maxLength: 1024
                            type: string
                          revision:
                            description: The etcd revision of its last state.
                            format: int64
                            minimum: 0
                            type: integer
                          storedBytes:
                            description: The size of that backup, or of its files in the archive.
                            format: int64
                            minimum: 0
                            type: integer
                          time:
                            description: The time of its last state.
                            format: date-time
                            type: string
                        required:
                          - clusterID
                          - time
                          - revision
                        type: object
                      maxItems: 10
                      type: array
                      x-kubernetes-list-type: atomic
                    message:
                      description: A description of the archive's current problem, if it has one.
                      maxLength: 32768
                      type: string
                    provedAt:
                      description: When a test restore of the archive last matched the cluster's data. spec.archive.prove schedules these tests.
                      format: date-time
                      type: string
                    restorableFrom:
                      description: The earliest time that the cluster can be restored to from the archive.
                      format: date-time
                      type: string
                    restorableTo:
                      description: The latest time that the cluster can be restored to from the archive.
                      format: date-time
                      type: string
                    revision:
                      description: The latest etcd revision that can be restored from the archive.
                      format: int64
                      minimum: 0
                      type: integer
                  type: object
                backup:
                  description: The newest complete backup of this cluster.
                  properties:
                    lastSuccess:
                      description: When the backup completed.
                      format: date-time
                      type: string
                    name:
                      description: Name of the QuorateBackup.
                      maxLength: 253
                      type: string
                    revision:
                      description: The etcd revision of the backup.
                      format: int64
                      minimum: 0
                      type: integer
                  type: object
                clusterID:
                  description: ID of the cluster, in hexadecimal.
                  maxLength: 16
                  type: string
                commit:
                  description: Git commit of the build that the members run. Not set while members run different builds.
                  maxLength: 253
                  type: string
                comparison:
                  description: The operator's comparison of the members' data. Not set before the first comparison.
                  properties:
                    lastTime:
                      description: When the members were last compared. A restore or a recovery discards earlier comparisons.
                      format: date-time
                      type: string
                    membersDiffer:
                      description: True if the members have different data, or a member is fenced because its data differs. The Stalled condition says what to do.
                      type: boolean
                  required:
                    - membersDiffer
                  type: object
                conditions:
                  description: "Conditions of the cluster: Ready, Available, Reconciling, Stalled, Degraded, Updated, BackupHealthy, TLSReady, TopologySatisfied, QuorumLost, AccessAtRisk, MemoryPressure, SpaceLow, ArchiveReady (only with spec.archive), BootstrapApplied (only with spec.bootstrap), HistoryLeftBehind (only with such data), and Following (only with spec.follow)."
                  items:
                    description: One condition of the object.
                    properties:
                      lastTransitionTime:
                        description: When the condition last changed from one status to another.
                        format: date-time
                        type: string
                      message:
                        description: A human-readable description of the cause, and of what to do about it.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: A CamelCase identifier for the cause of the condition, for programs to read.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      status:
                        description: "Status of the condition: True, False, or Unknown."
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      type:
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                dbQuota:
                  anyOf:
                    - type: integer
                    - type: string
                  description: Database size above which the cluster rejects writes.
                  maxLength: 64
                  x-kubernetes-int-or-string: true
                dbSize:
                  anyOf:
                    - type: integer
                    - type: string
                  description: Size of the largest database among the members, rounded up to two significant digits.
                  maxLength: 64
                  x-kubernetes-int-or-string: true
                endpoint:
                  description: URL that clients connect to. During a migration to or from TLS, the TLSReady condition says what clients must do.
                  maxLength: 512
                  type: string
                endpoints:
                  description: Client URL of each voting member. A client that uses these URLs fails over to another member sooner than a client that uses the Service. The list is empty if the members' certificates are not valid for these host names.
                  items:
                    description: URL of one member.
                    maxLength: 512
                    type: string
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: set
                follow:
                  description: The state of replication from the source cluster in spec.follow. A new phase or message is written at once, and the other fields at most once a minute. Run kubectl quorate follow for current values.
                  properties:
                    asOf:
                      description: The time up to which this cluster has every write of the source cluster.
                      format: date-time
                      type: string
                    hashEqualAt:
                      description: When hashes of the data in this cluster and in the source cluster were last found equal.
                      format: date-time
                      type: string
                    lagSeconds:
                      description: How many seconds this cluster was behind the source cluster when this status was last updated.
                      format: int64
                      minimum: 0
                      type: integer
                    message:
                      description: A description of the current problem with replication, if there is one.
                      maxLength: 32768
                      type: string
                    phase:
                      description: "Phase of replication from the source cluster. Seeding: the first member receives a snapshot. Following: the cluster receives changes. TooFarBehind: the source no longer has the next changes, so a new snapshot is needed. Diverged: the two clusters have different data. Switching: writes are about to move to this cluster. Done: this cluster accepts writes."
                      enum:
                        - Seeding
                        - Following
                        - TooFarBehind
                        - Diverged
                        - Switching
                        - Done
                      type: string
                    revision:
                      description: The latest etcd revision that this cluster has received from the source cluster.
                      format: int64
                      minimum: 0
                      type: integer
                  required:
                    - phase
                  type: object
                image:
                  description: Container image that the members should run.
                  maxLength: 1024
                  type: string
                incarnation:
                  description: A counter that starts at 1, and increases each time the cluster is restored from a backup or recovered from the data of one member.
                  format: int32
                  minimum: 0
                  type: integer
                layoutRevision:
                  description: Version of the pod template that the operator generates for the members, such as v2. See spec.layoutRevision.
                  maxLength: 253
                  type: string
                leader:
                  description: Name of the member that is the Raft leader.
                  maxLength: 253
                  type: string
                lineage:
                  description: Where the cluster's data came from. The archiver and the backups use it to tell the cluster's predecessors from other clusters in their directory.
                  properties:
                    isComplete:
                      description: Whether the cluster has no data from any cluster besides those listed here.
                      type: boolean
                    replaced:
                      description: The IDs that the cluster had before it was restored or recovered.
                      items:
                        description: ID of a cluster, in hexadecimal.
                        maxLength: 16
                        type: string
                      maxItems: 10
                      type: array
                      x-kubernetes-list-type: atomic
                    restoredFrom:
                      description: The clusters whose data was restored into this one, directly or through a predecessor, and those that it has replaced.
                      items:
                        description: A restore of another cluster's data.
                        properties:
                          clusterID:
                            description: ID of the other cluster, in hexadecimal.
                            maxLength: 16
                            type: string
                          time:
                            description: When this cluster took over.
                            format: date-time
                            type: string
                        required:
                          - clusterID
                          - time
                        type: object
                      maxItems: 10
                      type: array
                      x-kubernetes-list-type: atomic
                  type: object
                members:
                  description: The members, in the order of their pods' numbers.
                  items:
                    description: A pod and its member.
                    properties:
                      commit:
                        description: Git commit of the member's build.
                        maxLength: 253
                        type: string
                      dbSize:
                        anyOf:
                          - type: integer
                          - type: string
                        description: Size of the member's database.
                        maxLength: 64
                        x-kubernetes-int-or-string: true
                      id:
                        description: ID of the member, in hexadecimal. Not set until the member has joined.
                        maxLength: 16
                        type: string
                      leader:
                        description: Whether the member is the leader.
                        type: boolean
                      name:
                        description: Name of the pod and of the member.
                        maxLength: 253
                        type: string
                      node:
                        description: The node that the member runs on.
                        maxLength: 253
                        type: string
                      outvoted:
                        description: True if the member's data differs from that of the majority, so that the operator has fenced it.
                        type: boolean
                      phase:
                        description: "Phase of the member. Pending: it has not started. AwaitingTicket: its volume is empty, and it waits for the operator's permission to join. Starting: it is loading its data. Running: it is part of the cluster. Fenced: it serves nothing, because its data no longer belongs to the cluster or because of kubectl quorate fence. Unreachable: it does not respond. Terminating: its pod is being deleted."
                        enum:
                          - Pending
                          - AwaitingTicket
                          - Fenced
                          - Starting
                          - Running
                          - Unreachable
                          - Terminating
                        type: string
                      pvcUID:
                        description: UID of the member's PersistentVolumeClaim.
                        maxLength: 253
                        type: string
                      raftIndex:
                        description: Index of the member's last Raft log entry. Set only while the cluster has no quorum. The member with the highest raftTerm, and then the highest raftIndex, has the newest data. Leave out a member that is outvoted.
                        format: int64
                        minimum: 0
                        type: integer
                      raftTerm:
                        description: Term of the member's last Raft log entry. Set only while the cluster has no quorum.
                        format: int64
                        minimum: 0
                        type: integer
                      ready:
                        description: Whether the member's pod is ready.
                        type: boolean
                      reason:
                        description: Why the pod is not ready.
                        maxLength: 32768
                        type: string
                      recreates:
                        description: How many times the operator has recreated the member's pod to repair it. Returns to 0 after the member has recovered.
                        format: int32
                        minimum: 0
                        type: integer
                      role:
                        description: Raft role of the member. A Voter counts toward the quorum. A Learner receives data but does not vote. None means that the pod is not in the cluster's member list.
                        enum:
                          - Voter
                          - Learner
                          - None
                        type: string
                      version:
                        description: Version of Quorate that the member runs.
                        maxLength: 253
                        type: string
                      zone:
                        description: The zone of the member's node.
                        maxLength: 253
                        type: string
                    required:
                      - name
                      - role
                      - phase
                      - ready
                      - leader
                      - recreates
                    type: object
                  maxItems: 16
                  type: array
                  x-kubernetes-list-map-keys:
                    - name
                  x-kubernetes-list-type: map
                observedGeneration:
                  description: The metadata.generation that this status is based on. If it is lower than the current generation, the status does not reflect the latest spec yet.
                  format: int64
                  minimum: 0
                  type: integer
                operation:
                  description: The multi-step change that the operator is making to the cluster, such as a rollout or a restore. Not set if there is none.
                  properties:
                    attempts:
                      description: How many times the operation's current step has been retried.
                      format: int32
                      minimum: 0
                      type: integer
                    deadline:
                      description: If the current step has not finished by this time, the Stalled condition becomes True.
                      format: date-time
                      type: string
                    id:
                      description: ID of the operation, which consists of the generation of the spec and a counter.
                      maxLength: 253
                      type: string
                    member:
                      description: Name of the member that the operation changes.
                      maxLength: 253
                      type: string
                    message:
                      description: What the operation is waiting for.
                      maxLength: 32768
                      type: string
                    startedAt:
                      description: When the operation started.
                      format: date-time
                      type: string
                    step:
                      description: Name of the operation's current step. While the operation waits, this is the reason for the wait.
                      maxLength: 253
                      type: string
                    type:
                      description: Type of the operation, such as AddMember, Restore, or Roll, which is a rolling update of the pods.
                      maxLength: 253
                      type: string
                  required:
                    - id
                    - type
                    - step
                    - attempts
                    - startedAt
                  type: object
                operatorLease:
                  description: Namespace and name of the leader election Lease of the operator that wrote this status. If that Lease has expired, the operator is not running, and the status may be out of date.
                  maxLength: 512
                  type: string
                orphanedUsers:
                  description: The etcd users that the operator created and that no longer have a QuorateUser, for example because its deletionPolicy was Retain. These users can still log in.
                  items:
                    description: Name of an etcd user.
                    maxLength: 253
                    type: string
                  maxItems: 4096
                  type: array
                  x-kubernetes-list-type: set
                outdatedVolumes:
                  description: Members that need a new volume to match spec.storage. A volume cannot change its StorageClass or shrink, and some volumes cannot grow. To replace these volumes, create a QuorateTask with moveVolumes.
                  items:
                    description: Name of a member.
                    maxLength: 253
                    type: string
                  maxItems: 16
                  type: array
                  x-kubernetes-list-type: set
                readyMembers:
                  description: The number of ready pods and the desired number, such as "2/3". Shown by kubectl get.
                  maxLength: 253
                  type: string
                readyReplicas:
                  description: Number of member pods that are ready.
                  format: int32
                  minimum: 0
                  type: integer
                replicas:
                  description: Number of member pods.
                  format: int32
                  minimum: 0
                  type: integer
                selector:
                  description: Label selector of the pods, for the scale subresource.
                  maxLength: 512
                  type: string
                setAside:
                  description: The previous data that restores and new seeds have set aside on the first member's volume. The operator never deletes it to make room.
                  items:
                    description: A data directory that was set aside.
                    properties:
                      cause:
                        description: What replaced the data. Data from before a Seed may have writes that the followed cluster has lost, so the operator keeps its volume. Data from before a Restore is deleted only when a broken member is replaced.
                        enum:
                          - Seed
                          - Restore
                        type: string
                      deleteCommand:
                        description: Deletes this data.
                        maxLength: 32768
                        type: string
                      id:
                        description: Identifies the data in a restore.
                        maxLength: 253
                        type: string
                      member:
                        description: The member whose volume has the data.
                        maxLength: 253
                        type: string
                      path:
                        description: The directory in that member's pod.
                        maxLength: 32768
                        type: string
                      restoreCommand:
                        description: Replaces the cluster's data with this data. The cluster then follows no other one, and accepts writes.
                        maxLength: 32768
                        type: string
                      revision:
                        description: The revision that the member had just before it stopped. Not set if that is unknown.
                        format: int64
                        minimum: 0
                        type: integer
                      size:
                        anyOf:
                          - type: integer
                          - type: string
                        description: Size of the directory.
                        maxLength: 64
                        x-kubernetes-int-or-string: true
                      time:
                        description: When the data was set aside. Not set if that is unknown.
                        format: date-time
                        type: string
                    required:
                      - id
                      - cause
                      - member
                      - path
                      - size
                      - restoreCommand
                      - deleteCommand
                    type: object
                  maxItems: 100
                  type: array
                  x-kubernetes-list-map-keys:
                    - id
                  x-kubernetes-list-type: map
                storeFormat:
                  description: Highest version of the on-disk database format among the members. It is 2, unless all members are of release 0.5 and have kept format 1. Set only if every member reports its format.
                  format: int32
                  type: integer
                targetVersion:
                  description: Version of Quorate that the members should run. Differs from version during an upgrade.
                  maxLength: 253
                  type: string
                updatedReplicas:
                  description: Number of member pods that run with the latest spec.
                  format: int32
                  minimum: 0
                  type: integer
                version:
                  description: Lowest version of Quorate among the running members.
                  maxLength: 253
                  type: string
                volumeSize:
                  anyOf:
                    - type: integer
                    - type: string
                  description: Size of the smallest volume among the members. If volumes have failed to grow, you can set storage.size back to this value.
                  maxLength: 64
                  x-kubernetes-int-or-string: true
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: "metadata.name must have at most 40 lowercase letters, digits and hyphens, and begin with a letter: the names of pods, Services and certificates are made from it. Choose a shorter name"
              rule: self.metadata.name.size() <= 40 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
            - fieldPath: .spec.storage.accessMode
              message: "storage.accessMode must be the mode that the volumes have, which is status.accessMode: for another mode, restore a backup into a new cluster"
              rule: "!has(self.spec.storage.accessMode) || has(oldSelf.spec.storage.accessMode) || !has(self.status) || !has(self.status.accessMode) || self.spec.storage.accessMode == self.status.accessMode"
      served: true
      storage: true
      subresources:
        scale:
          labelSelectorPath: .status.selector
          specReplicasPath: .spec.replicas
          statusReplicasPath: .status.replicas
        status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/component: crd
    app.kubernetes.io/name: quorate
  name: quoratetasks.quorate.io
spec:
  group: quorate.io
  names:
    categories:
      - quorate
    kind: QuorateTask
    listKind: QuorateTaskList
    plural: quoratetasks
    shortNames:
      - qt
    singular: quoratetask
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: The cluster of the task.
          jsonPath: .spec.clusterRef.name
          name: Cluster
          type: string
        - description: Current phase.
          jsonPath: .status.phase
          name: Phase
          type: string
        - description: Time since the object was created.
          jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - description: What the object is waiting for, or why it failed.
          jsonPath: .status.message
          name: Message
          priority: 1
          type: string
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: An action that runs once on a QuorateCluster, such as a defragmentation or a restore. Applying an existing task again does not repeat the action.
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              description: "The task to run. Set exactly one of these actions: defragment, moveLeader, replaceMember, moveVolumes, downgrade, recoverQuorum, restore. Cannot be updated."
              properties:
                clusterRef:
                  description: The QuorateCluster to act on.
                  properties:
                    name:
                      description: Name of the referenced object, which must be in the same namespace.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  required:
                    - name
                  type: object
                  x-kubernetes-map-type: atomic
                defragment:
                  description: Returns unused space in the database files to the file system. Members are defragmented one at a time, and the leader is last.
                  properties:
                    members:
                      description: Names of the pods to defragment. Defaults to all members.
                      items:
                        description: Name of a pod.
                        maxLength: 63
                        minLength: 1
                        type: string
                        x-kubernetes-validations:
                          - message: must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit
                            rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                      maxItems: 7
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                  type: object
                downgrade:
                  description: Prepares the cluster for the previous minor version. After the task has completed, set the cluster's spec.version to that version.
                  properties:
                    version:
                      description: The version of Quorate to downgrade to, such as "0.5.0". Must belong to the previous minor version.
                      maxLength: 64
                      type: string
                      x-kubernetes-validations:
                        - message: must be major.minor.patch without a leading v, such as "1.4.2" or "1.4.2-1a2b3c4d"
                          rule: self.matches('^(0|[1-9][0-9]*)\\.(0|[1-9][0-9]*)\\.(0|[1-9][0-9]*)(-[0-9A-Za-z-]+(\\.[0-9A-Za-z-]+)*)?$')
                  required:
                    - version
                  type: object
                moveLeader:
                  description: Transfers leadership to another member.
                  properties:
                    to:
                      description: Name of the pod that becomes the leader. Defaults to a healthy follower with the longest Raft log.
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  type: object
                moveVolumes:
                  description: Moves members to new volumes, to apply another StorageClass or a smaller size from the cluster's spec.storage. The members in status.outdatedVolumes are replaced one at a time. A temporary extra member joins first, and if it cannot, the task fails without removing anything. For the defaults, set this field to {}.
                  properties:
                    allowLessSpread:
                      description: Lets the move continue if it puts more members into one zone or onto one node than before. Otherwise the task fails.
                      type: boolean
                  type: object
                recoverQuorum:
                  description: Recovers from the permanent loss of a majority, by continuing with the data of one member. The other members rejoin with empty volumes.
                  properties:
                    acknowledgeDataLoss:
                      description: Must be true, to confirm that you accept the loss of all writes that the member named in survivor does not have.
                      type: boolean
                      x-kubernetes-validations:
                        - message: "acknowledgeDataLoss must be true: set it once you accept that what only the other disks or the present store hold is lost"
                          rule: self
                    survivor:
                      description: Name of the pod whose data is kept. In the cluster's status.members, choose the member with the highest raftTerm, and then the highest raftIndex.
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  required:
                    - survivor
                    - acknowledgeDataLoss
                  type: object
                replaceMember:
                  description: Removes a member and its volume, and adds a new member in its place. The other members must have a quorum.
                  properties:
                    member:
                      description: Name of the pod whose member is replaced.
                      maxLength: 63
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                  required:
                    - member
                  type: object
                restore:
                  description: Replaces the cluster's data with a snapshot. The operator verifies the snapshot before it stops the members and erases their volumes.
                  properties:
                    acknowledgeDataLoss:
                      description: Must be true, to confirm that you accept the loss of all writes made after the restored snapshot or point in time.
                      type: boolean
                      x-kubernetes-validations:
                        - message: "acknowledgeDataLoss must be true: set it once you accept that what only the other disks or the present store hold is lost"
                          rule: self
                    from:
                      description: The backup to restore. Set exactly one of backupRef, store, pvc, volumeSnapshot, archive, and setAside.
                      properties:
                        archive:
                          description: A point in time in an archive, which is the continuous backup that a QuorateCluster writes if it has spec.archive.
                          properties:
                            at:
                              description: The point to restore the data to. Set exactly one of time and revision. Defaults to the latest point in the archive.
                              properties:
                                revision:
                                  description: The etcd revision to restore the data to. Later writes are left out.
                                  format: int64
                                  minimum: 1
                                  type: integer
                                time:
                                  description: The time to restore the data to, such as "2026-12-19T10:14:59Z". Later writes are left out.
                                  format: date-time
                                  type: string
                              type: object
                              x-kubernetes-validations:
                                - message: "exactly one of archive.at.time and archive.at.revision must be set: keep one, or remove at for the last moment"
                                  rule: "[has(self.time), has(self.revision)].filter(given, given).size() == 1"
                            cluster:
                              description: Name of the archived cluster. Defaults to the name of the cluster that is being restored.
                              maxLength: 63
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits and hyphens that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
                            clusterID:
                              description: ID of the archived cluster, in hexadecimal. Limits the restore to the data of that cluster and of the earlier clusters that it replaced. When a cluster is restored from its own archive, defaults to its status.clusterID. Otherwise, defaults to any cluster in the directory.
                              maxLength: 16
                              type: string
                              x-kubernetes-validations:
                                - message: must be a hexadecimal number, as in status.clusterID
                                  rule: self.matches('^[0-9a-f]+$')
                            encryptionKeySecretRef:
                              description: A Secret whose entry encryption-keys has the archive's encryption keys, one per line. Each key is 32 random bytes in base64 or hexadecimal. New files are encrypted with the first key, and any key can decrypt. If omitted, the archive is not encrypted.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                            path:
                              description: Directory of the archive in the bucket or on the volume, or "/" for the root. Each cluster's files are in a subdirectory with the cluster's name. Defaults to the name of the namespace.
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a path without a leading slash, of letters, digits and !_.*()-
                                  rule: self.matches('^/$|^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                                - message: 'must not have "." or ".." as a part: write the path out'
                                  rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                            pvc:
                              description: A PersistentVolumeClaim in the same namespace that holds the archive.
                              properties:
                                claimName:
                                  description: Name of the PersistentVolumeClaim.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - claimName
                              type: object
                            storeRef:
                              description: The QuorateBackupStore that holds the archive. Set exactly one of storeRef and pvc.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                          type: object
                          x-kubernetes-validations:
                            - message: "exactly one of archive.storeRef and archive.pvc must be set: keep one and remove the other"
                              rule: "[has(self.storeRef), has(self.pvc)].filter(given, given).size() == 1"
                        backupRef:
                          description: A completed QuorateBackup to restore.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                        pvc:
                          description: A snapshot file on a PersistentVolumeClaim in the same namespace.
                          properties:
                            claimName:
                              description: Name of the PersistentVolumeClaim.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                            path:
                              description: Path of the snapshot file, relative to the root of the volume.
                              maxLength: 512
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a path without a leading slash, of letters, digits and !_.*()-
                                  rule: self.matches('^[A-Za-z0-9!_.*()-][A-Za-z0-9!_.*()/-]*$')
                                - message: 'must not have "." or ".." as a part: write the path out'
                                  rule: "!self.split('/').exists(part, part == '..' || part == '.')"
                            sha256:
                              description: Expected SHA-256 checksum of the stored file, in lowercase hexadecimal. If omitted, only the checksum inside the snapshot is verified.
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                                - message: "must be a SHA-256 in lowercase hexadecimal: 64 digits, as sha256sum prints it"
                                  rule: self.matches('^[0-9a-f]{64}$')
                          required:
                            - claimName
                            - path
                          type: object
                        setAside:
                          description: The ID of an entry in the cluster's status.setAside. You can use this source only in a QuorateTask.
                          maxLength: 253
                          minLength: 1
                          type: string
                        store:
                          description: A snapshot file in the bucket of a QuorateBackupStore, for example from a deleted QuorateBackup or from etcdctl snapshot save.
                          properties:
                            key:
                              description: Object key of the snapshot file, which is its full path in the bucket.
                              maxLength: 1024
                              minLength: 1
                              type: string
                            sha256:
                              description: Expected SHA-256 checksum of the stored file, in lowercase hexadecimal. If omitted, only the checksum inside the snapshot is verified.
                              maxLength: 64
                              type: string
                              x-kubernetes-validations:
                                - message: "must be a SHA-256 in lowercase hexadecimal: 64 digits, as sha256sum prints it"
                                  rule: self.matches('^[0-9a-f]{64}$')
                            storeRef:
                              description: The QuorateBackupStore that holds the snapshot.
                              properties:
                                name:
                                  description: Name of the referenced object, which must be in the same namespace.
                                  maxLength: 253
                                  minLength: 1
                                  type: string
                                  x-kubernetes-validations:
                                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                              required:
                                - name
                              type: object
                              x-kubernetes-map-type: atomic
                          required:
                            - storeRef
                            - key
                          type: object
                        volumeSnapshot:
                          description: A VolumeSnapshot of a member's volume. You can use this source only to create a new cluster, not to restore an existing cluster with a QuorateTask.
                          properties:
                            name:
                              description: Name of the referenced object, which must be in the same namespace.
                              maxLength: 253
                              minLength: 1
                              type: string
                              x-kubernetes-validations:
                                - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                                  rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                          required:
                            - name
                          type: object
                          x-kubernetes-map-type: atomic
                      type: object
                      x-kubernetes-validations:
                        - message: "exactly one of backupRef, store, pvc, volumeSnapshot, archive and setAside must be set: name one source and remove the others"
                          rule: "[has(self.backupRef), has(self.store), has(self.pvc), has(self.volumeSnapshot), has(self.archive), has(self.setAside)].filter(given, given).size() == 1"
                  required:
                    - from
                    - acknowledgeDataLoss
                  type: object
                  x-kubernetes-validations:
                    - fieldPath: .from.volumeSnapshot
                      message: "restore.from.volumeSnapshot is for a new cluster: create one with it in spec.bootstrap, or restore from a file"
                      rule: "!has(self.from.volumeSnapshot)"
                ttlSecondsAfterFinished:
                  default: 3600
                  description: How many seconds after the task has completed or failed the operator deletes this object. Defaults to 3600.
                  format: int32
                  maximum: 31536000
                  minimum: 0
                  type: integer
              required:
                - clusterRef
              type: object
              x-kubernetes-validations:
                - message: "exactly one action must be set: keep one of defragment, moveLeader, replaceMember, moveVolumes, downgrade, recoverQuorum, restore, and create another task for each of the others"
                  rule: "[has(self.defragment), has(self.moveLeader), has(self.replaceMember), has(self.moveVolumes), has(self.downgrade), has(self.recoverQuorum), has(self.restore)].filter(given, given).size() == 1"
                - message: "spec cannot be changed, since the task may have begun: create another QuorateTask"
                  rule: self == oldSelf
                - fieldPath: .defragment.members
                  message: "defragment.members must name pods of the cluster in clusterRef, such as kv-0 for the cluster kv: correct one of the two"
                  rule: "!has(self.defragment) || !has(self.defragment.members) || self.defragment.members.all(pod, pod.startsWith(self.clusterRef.name + '-'))"
                - fieldPath: .moveLeader.to
                  message: "moveLeader.to must name pods of the cluster in clusterRef, such as kv-0 for the cluster kv: correct one of the two"
                  rule: "!has(self.moveLeader) || !has(self.moveLeader.to) || self.moveLeader.to.startsWith(self.clusterRef.name + '-')"
                - fieldPath: .replaceMember.member
                  message: "replaceMember.member must name pods of the cluster in clusterRef, such as kv-0 for the cluster kv: correct one of the two"
                  rule: "!has(self.replaceMember) || !has(self.replaceMember.member) || self.replaceMember.member.startsWith(self.clusterRef.name + '-')"
                - fieldPath: .recoverQuorum.survivor
                  message: "recoverQuorum.survivor must name pods of the cluster in clusterRef, such as kv-0 for the cluster kv: correct one of the two"
                  rule: "!has(self.recoverQuorum) || !has(self.recoverQuorum.survivor) || self.recoverQuorum.survivor.startsWith(self.clusterRef.name + '-')"
            status:
              default:
                observedGeneration: 0
              description: The state of the task.
              properties:
                completedAt:
                  description: When the task completed or failed.
                  format: date-time
                  type: string
                conditions:
                  description: "Conditions of the task: Complete, Failed, Reconciling, and Stalled."
                  items:
                    description: One condition of the object.
                    properties:
                      lastTransitionTime:
                        description: When the condition last changed from one status to another.
                        format: date-time
                        type: string
                      message:
                        description: A human-readable description of the cause, and of what to do about it.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: A CamelCase identifier for the cause of the condition, for programs to read.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      status:
                        description: "Status of the condition: True, False, or Unknown."
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      type:
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                message:
                  description: What the task is waiting for, or why it failed.
                  maxLength: 32768
                  type: string
                observedGeneration:
                  description: The metadata.generation that this status is based on. If it is lower than the current generation, the status does not reflect the latest spec yet.
                  format: int64
                  minimum: 0
                  type: integer
                operationID:
                  description: ID of the task's operation, as shown in the cluster's status.operation.
                  maxLength: 253
                  type: string
                phase:
                  description: "Phase of the task: Pending, Running, Complete, or Failed. A Pending task has not started, for example because another operation on the cluster is in progress."
                  enum:
                    - Pending
                    - Running
                    - Complete
                    - Failed
                  type: string
                revision:
                  description: The cluster's etcd revision when the task ended.
                  format: int64
                  minimum: 0
                  type: integer
                startedAt:
                  description: When the task started.
                  format: date-time
                  type: string
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: "metadata.name must have at most 52 lowercase letters, digits and hyphens, and begin with a letter: the names of what it makes are made from it. Choose a shorter name"
              rule: self.metadata.name.size() <= 52 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
      selectableFields:
        - jsonPath: .spec.clusterRef.name
      served: true
      storage: true
      subresources:
        status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  labels:
    app.kubernetes.io/component: crd
    app.kubernetes.io/name: quorate
  name: quorateusers.quorate.io
spec:
  group: quorate.io
  names:
    categories:
      - quorate
    kind: QuorateUser
    listKind: QuorateUserList
    plural: quorateusers
    shortNames:
      - qu
    singular: quorateuser
  scope: Namespaced
  versions:
    - additionalPrinterColumns:
        - description: The cluster of the user.
          jsonPath: .spec.clusterRef.name
          name: Cluster
          type: string
        - description: Whether an application can log in.
          jsonPath: .status.conditions[?(@.type=="Ready")].status
          name: Ready
          type: string
        - description: The Secret for applications.
          jsonPath: .status.secretName
          name: Secret
          type: string
        - description: Time since the object was created.
          jsonPath: .metadata.creationTimestamp
          name: Age
          type: date
        - description: Why the object is not ready.
          jsonPath: .status.message
          name: Message
          priority: 1
          type: string
      name: v1alpha1
      schema:
        openAPIV3Schema:
          description: An etcd user in a QuorateCluster, with its permissions and a Secret that an application uses to log in.
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              description: The user and its permissions.
              properties:
                clusterRef:
                  description: The QuorateCluster that the user belongs to. Cannot be updated.
                  properties:
                    name:
                      description: Name of the referenced object, which must be in the same namespace.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  required:
                    - name
                  type: object
                  x-kubernetes-map-type: atomic
                credential:
                  default: Certificate
                  description: How the user logs in. With Certificate, a client certificate identifies the user, which requires the cluster's tls.client.mode to be Mutual. With Password, the user sends its name and password. Defaults to "Certificate".
                  enum:
                    - Certificate
                    - Password
                  type: string
                deletionPolicy:
                  default: Delete
                  description: What happens to the etcd user when this QuorateUser is deleted. Delete removes the user and the role that the operator created for it, and revokes its certificates. Retain keeps all of them, so the user can still log in. Defaults to "Delete".
                  enum:
                    - Delete
                    - Retain
                  type: string
                passwordSecretRef:
                  description: A Secret with the user's password in the key password. If omitted, the operator generates a password. Valid only if credential is Password.
                  properties:
                    name:
                      description: Name of the referenced object, which must be in the same namespace.
                      maxLength: 253
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                        - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                          rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                  required:
                    - name
                  type: object
                  x-kubernetes-map-type: atomic
                permissions:
                  default: []
                  description: The keys that the user can access. The operator creates an etcd role with these permissions, and grants it to the user.
                  items:
                    description: Access to a key, a prefix, or a range. Set exactly one of key, prefix, and range.
                    properties:
                      access:
                        default: ReadWrite
                        description: What the user can do with the keys. Read allows gets and watches, Write allows puts and deletes, and ReadWrite allows both. Defaults to "ReadWrite".
                        enum:
                          - Read
                          - Write
                          - ReadWrite
                        type: string
                      key:
                        description: A single etcd key that the user can access.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      prefix:
                        description: Grants access to all keys that begin with this prefix. An empty prefix matches every key.
                        maxLength: 1024
                        type: string
                      range:
                        description: Grants access to a range of keys, which includes `from` and excludes `end`.
                        properties:
                          end:
                            description: The end of the range. This key is not included.
                            maxLength: 1024
                            minLength: 1
                            type: string
                          from:
                            description: The first key in the range.
                            maxLength: 1024
                            minLength: 1
                            type: string
                        required:
                          - from
                          - end
                        type: object
                    type: object
                    x-kubernetes-validations:
                      - message: "exactly one of key, prefix and range must be set: use one item for each of them"
                        rule: "[has(self.key), has(self.prefix), has(self.range)].filter(given, given).size() == 1"
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: atomic
                roles:
                  default: []
                  description: Additional etcd roles to grant to the user, such as root. The operator does not create these roles.
                  items:
                    description: Name of an etcd role.
                    maxLength: 253
                    minLength: 1
                    type: string
                  maxItems: 32
                  type: array
                  x-kubernetes-list-type: set
                secretName:
                  description: Name of the Secret that the operator creates for applications. It has the keys endpoints and username, plus ca.crt, tls.crt, and tls.key with TLS, and password if the user has one. Defaults to the name of this object.
                  maxLength: 253
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: must be a name of lowercase letters, digits, hyphens and dots that begins and ends with a letter or digit
                      rule: self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')
                userName:
                  description: Name of the etcd user. Must not be root, and cannot be updated. Defaults to the name of this object.
                  maxLength: 64
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                    - message: must consist of letters, digits, dots, slashes, underscores, hyphens and at signs, such as "team-a@example.com"
                      rule: self.matches('^[A-Za-z0-9]([A-Za-z0-9._@/-]*[A-Za-z0-9])?$')
                    - message: "userName must not be root: the operator manages it, and spec.auth of the QuorateCluster sets its password"
                      rule: self != 'root'
              required:
                - clusterRef
              type: object
              x-kubernetes-validations:
                - message: "clusterRef and userName cannot be changed: create another QuorateUser, and delete this one"
                  rule: self.clusterRef == oldSelf.clusterRef && has(self.userName) == has(oldSelf.userName) && (!has(self.userName) || self.userName == oldSelf.userName)
                - fieldPath: .passwordSecretRef
                  message: "passwordSecretRef is for credential Password: set that, or remove passwordSecretRef"
                  rule: "!has(self.passwordSecretRef) || self.credential == 'Password'"
                - fieldPath: .secretName
                  message: "secretName is a Secret that the operator writes, and passwordSecretRef one that you write: they need different names"
                  rule: "!has(self.passwordSecretRef) || !has(self.secretName) || self.passwordSecretRef.name != self.secretName"
            status:
              default:
                observedGeneration: 0
              description: The state of the user.
              properties:
                certificateExpires:
                  description: When the user's certificate expires. The operator renews the certificate before then.
                  format: date-time
                  type: string
                conditions:
                  description: "Conditions of the user: Ready, Reconciling, and Stalled."
                  items:
                    description: One condition of the object.
                    properties:
                      lastTransitionTime:
                        description: When the condition last changed from one status to another.
                        format: date-time
                        type: string
                      message:
                        description: A human-readable description of the cause, and of what to do about it.
                        maxLength: 32768
                        type: string
                      observedGeneration:
                        description: The metadata.generation that the condition is based on.
                        format: int64
                        minimum: 0
                        type: integer
                      reason:
                        description: A CamelCase identifier for the cause of the condition, for programs to read.
                        maxLength: 1024
                        minLength: 1
                        type: string
                      status:
                        description: "Status of the condition: True, False, or Unknown."
                        enum:
                          - "True"
                          - "False"
                          - Unknown
                        type: string
                      type:
                        description: Type of the condition, in CamelCase.
                        maxLength: 316
                        minLength: 1
                        type: string
                    required:
                      - type
                      - status
                      - lastTransitionTime
                      - reason
                      - message
                    type: object
                  maxItems: 32
                  type: array
                  x-kubernetes-list-map-keys:
                    - type
                  x-kubernetes-list-type: map
                credentialID:
                  description: An opaque ID of the credential that the user currently has in the cluster. The operator uses it to detect that a password must be updated.
                  maxLength: 253
                  type: string
                message:
                  description: Why the user is not ready.
                  maxLength: 32768
                  type: string
                observedGeneration:
                  description: The metadata.generation that this status is based on. If it is lower than the current generation, the status does not reflect the latest spec yet.
                  format: int64
                  minimum: 0
                  type: integer
                revocation:
                  description: The revocation that the annotation quorate.io/revoke-credentials asks for. It is complete when the user is Ready.
                  properties:
                    request:
                      description: A digest of the annotation's value.
                      maxLength: 64
                      type: string
                    time:
                      description: When the user got its new credentials.
                      format: date-time
                      type: string
                  required:
                    - request
                    - time
                  type: object
                secretName:
                  description: Name of the Secret that an application uses to log in.
                  maxLength: 253
                  type: string
                userName:
                  description: Name of the etcd user.
                  maxLength: 253
                  type: string
              type: object
          required:
            - spec
          type: object
          x-kubernetes-validations:
            - message: "metadata.name must have at most 64 lowercase letters, digits and hyphens, and begin with a letter: it is the common name of a certificate. Choose a shorter name"
              rule: self.metadata.name.size() <= 64 && self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')
            - message: "metadata.name must not be root: the operator manages that user. Choose another name, or set spec.userName"
              rule: self.metadata.name != 'root' || has(self.spec.userName)
      selectableFields:
        - jsonPath: .spec.clusterRef.name
      served: true
      storage: true
      subresources:
        status: {}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate-operator
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
rules:
  - apiGroups:
      - quorate.io
    resources:
      - quorateclusters
      - quoratebackups
      - quoratebackupschedules
      - quoratebackupstores
      - quoratetasks
      - quorateusers
    verbs:
      - get
      - list
      - watch
      - patch
  - apiGroups:
      - quorate.io
    resources:
      - quorateclusters/status
      - quoratebackups/status
      - quoratebackupschedules/status
      - quoratebackupstores/status
      - quoratetasks/status
      - quorateusers/status
    verbs:
      - patch
  - apiGroups:
      - quorate.io
    resources:
      - quorateclusters/finalizers
      - quoratebackups/finalizers
      - quoratebackupschedules/finalizers
      - quoratebackupstores/finalizers
      - quoratetasks/finalizers
      - quorateusers/finalizers
    verbs:
      - update
  - apiGroups:
      - quorate.io
    resources:
      - quoratebackups
    verbs:
      - create
      - delete
  - apiGroups:
      - quorate.io
    resources:
      - quoratetasks
    verbs:
      - delete
  - apiGroups:
      - apps
    resources:
      - statefulsets
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - update
      - delete
  - apiGroups:
      - apps
    resources:
      - deployments
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - batch
    resources:
      - jobs
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - pods
    verbs:
      - get
      - list
      - watch
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - pods/resize
    verbs:
      - patch
  - apiGroups:
      - ""
    resources:
      - persistentvolumeclaims
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - services
      - serviceaccounts
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - ""
    resources:
      - configmaps
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - update
      - delete
  - apiGroups:
      - ""
    resources:
      - secrets
    verbs:
      - get
      - create
      - patch
      - update
      - delete
  - apiGroups:
      - policy
    resources:
      - poddisruptionbudgets
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - networking.k8s.io
    resources:
      - networkpolicies
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - monitoring.coreos.com
    resources:
      - podmonitors
      - prometheusrules
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - cert-manager.io
    resources:
      - certificates
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - gateway.networking.k8s.io
    resources:
      - tlsroutes
    verbs:
      - get
      - list
      - watch
      - create
      - patch
      - delete
  - apiGroups:
      - snapshot.storage.k8s.io
    resources:
      - volumesnapshots
    verbs:
      - get
      - create
      - patch
      - delete
  - apiGroups:
      - cert-manager.io
    resources:
      - certificaterequests
    verbs:
      - list
  - apiGroups:
      - events.k8s.io
    resources:
      - events
    verbs:
      - list
      - create
      - patch
  - apiGroups:
      - ""
    resources:
      - namespaces
    verbs:
      - get
  - apiGroups:
      - ""
    resources:
      - nodes
    verbs:
      - get
      - list
  - apiGroups:
      - ""
    resources:
      - persistentvolumes
    verbs:
      - get
  - apiGroups:
      - storage.k8s.io
    resources:
      - storageclasses
    verbs:
      - list
  - apiGroups:
      - ""
    resources:
      - persistentvolumes
    verbs:
      - list
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate-operator-edit
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
rules:
  - apiGroups:
      - quorate.io
    resources:
      - quorateclusters
      - quoratebackups
      - quoratebackupschedules
      - quoratebackupstores
      - quoratetasks
      - quorateusers
    verbs:
      - create
      - update
      - patch
      - delete
      - deletecollection
  - apiGroups:
      - quorate.io
    resources:
      - quorateclusters/scale
    verbs:
      - get
      - update
      - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorate-operator-view
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups:
      - quorate.io
    resources:
      - quorateclusters
      - quoratebackups
      - quoratebackupschedules
      - quoratebackupstores
      - quoratetasks
      - quorateusers
    verbs:
      - get
      - list
      - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: quorate-operator
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: quorate-operator
subjects:
  - kind: ServiceAccount
    name: quorate-operator
    namespace: quorate-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: quorate-operator-leader
  namespace: quorate-system
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
rules:
  - apiGroups:
      - coordination.k8s.io
    resources:
      - leases
    verbs:
      - get
      - create
      - update
  - apiGroups:
      - events.k8s.io
    resources:
      - events
    verbs:
      - create
      - patch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: quorate-operator-leader
  namespace: quorate-system
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: quorate-operator-leader
subjects:
  - kind: ServiceAccount
    name: quorate-operator
    namespace: quorate-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: quorate-operator
  namespace: quorate-system
  labels:
    app.kubernetes.io/name: quorate-operator
    app.kubernetes.io/instance: quorate-operator
    app.kubernetes.io/version: 0.6.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: quorate-operator
      app.kubernetes.io/instance: quorate-operator
  template:
    metadata:
      labels:
        app.kubernetes.io/name: quorate-operator
        app.kubernetes.io/instance: quorate-operator
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: quorate-operator
      automountServiceAccountToken: true
      enableServiceLinks: false
      priorityClassName: ""
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: operator
          image: ghcr.io/quorate/quorate:0.6.0
          imagePullPolicy: Never
          command:
            - quorate-operator
          args:
            - --leader-election-lease-duration=15s
            - --leader-election-renew-deadline=10s
            - --leader-election-retry-period=2s
            - --metrics-port=8080
            - --log-level=info
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  apiVersion: v1
                  fieldPath: metadata.namespace
            - name: OPERATOR_IMAGE
              value: ghcr.io/quorate/quorate:0.6.0
          ports:
            - name: metrics
              containerPort: 8080
              protocol: TCP
          startupProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /livez
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 5
            timeoutSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 50m
              memory: 256Mi
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: quorate-operator
              app.kubernetes.io/instance: quorate-operator
