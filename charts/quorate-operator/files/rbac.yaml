# Generated from operator/api/rbac.ts by `npm run generate`. Do not edit.
namespaced:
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
cluster:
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
own:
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
view:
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
edit:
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
