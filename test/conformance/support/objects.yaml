# For kubernetes-values.test.ts. The definition comes first, and the kind that is stored encrypted last.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: widgets.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { plural: widgets, kind: Widget }
  versions:
    - name: v1
      served: true
      storage: true
      subresources: { status: {} }
      additionalPrinterColumns: [{ name: Size, type: integer, jsonPath: .spec.size }]
      selectableFields: [{ jsonPath: .spec.size }]
      schema:
        openAPIV3Schema:
          type: object
          properties:
            spec:
              type: object
              properties:
                size: { type: integer, minimum: 0 }
                free: { type: object, x-kubernetes-preserve-unknown-fields: true }
---
apiVersion: example.com/v1
kind: Widget
metadata: { name: web }
spec: { size: 0, free: { ratio: 0.5, "on": "yes", list: [1, true, "ü"], empty: {} } }
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: 0
  selector: { matchLabels: { app: web } }
  strategy: { rollingUpdate: { maxSurge: 25%, maxUnavailable: 0 } }
  template:
    metadata: { labels: { app: web }, annotations: { empty: "" } }
    spec:
      automountServiceAccountToken: false
      securityContext: { runAsUser: 0, supplementalGroups: [1, 2] }
      tolerations: [{ operator: Exists, effect: NoExecute, tolerationSeconds: -1 }]
      volumes:
        - { name: a, emptyDir: {} }
        - { name: b, configMap: { name: web, optional: false } }
      containers:
        - name: web
          image: web
          args: ["", "--port=80"]
          env: [{ name: A, valueFrom: { secretKeyRef: { name: web, key: pass } } }]
          resources: { limits: { cpu: 0.5, memory: 1Gi } }
          readinessProbe: { httpGet: { port: http } }
          livenessProbe: { tcpSocket: { port: 80 } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    { metadata: { labels: { app: web } }, spec: { containers: [{ name: web, image: web }] } }
  volumeClaimTemplates:
    [
      {
        metadata: { name: data },
        spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } },
      },
    ]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: { name: web }
spec:
  {
    selector: { matchLabels: { app: web } },
    template:
      { metadata: { labels: { app: web } }, spec: { containers: [{ name: web, image: web }] } },
  }
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: { name: web }
spec:
  {
    selector: { matchLabels: { app: web } },
    template:
      { metadata: { labels: { app: web } }, spec: { containers: [{ name: web, image: web }] } },
  }
---
apiVersion: apps/v1
kind: ControllerRevision
metadata: { name: web }
revision: 0
data: { spec: { replicas: 1 } }
---
apiVersion: batch/v1
kind: Job
metadata: { name: web }
spec: { template: { spec: { restartPolicy: Never, containers: [{ name: web, image: web }] } } }
---
apiVersion: batch/v1
kind: CronJob
metadata: { name: web }
spec:
  {
    schedule: "* * * * *",
    jobTemplate:
      {
        spec:
          { template: { spec: { restartPolicy: Never, containers: [{ name: web, image: web }] } } },
      },
  }
---
apiVersion: v1
kind: Pod
metadata: { name: web }
spec: { containers: [{ name: web, image: web }] }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { ports: [{ port: 80, targetPort: http }] }
---
apiVersion: v1
kind: Service
metadata: { name: headless }
spec: { clusterIP: None }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: web }
data: { empty: "", lines: "a\n  b\n", "no": "no" }
binaryData: { bytes: AP8=, none: "" }
---
apiVersion: v1
kind: Secret
metadata: { name: web }
stringData: { pass: swordfish }
---
apiVersion: v1
kind: ServiceAccount
metadata: { name: web }
---
apiVersion: v1
kind: Node
metadata: { name: web }
spec: { taints: [{ key: a, effect: NoExecute, timeAdded: "2026-01-02T03:04:05Z" }] }
---
apiVersion: v1
kind: PersistentVolume
metadata: { name: web }
spec:
  { capacity: { storage: 1Gi }, accessModes: [ReadWriteOnce], csi: { driver: a, volumeHandle: b } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: web }
spec:
  { storageClassName: "", accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } }
---
apiVersion: v1
kind: LimitRange
metadata: { name: web }
spec: { limits: [{ type: PersistentVolumeClaim, max: { storage: 1Ti } }] }
---
apiVersion: v1
kind: ResourceQuota
metadata: { name: web }
spec: { hard: { count/others.example.com: "5" } }
---
apiVersion: v1
kind: Event
metadata: { name: web }
involvedObject: { kind: Pod, namespace: default, name: web }
firstTimestamp: "2026-01-02T03:04:05Z"
---
apiVersion: coordination.k8s.io/v1
kind: Lease
metadata: { name: web }
spec: { leaseTransitions: 0, renewTime: "2026-01-02T03:04:05.000600Z" }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: web }
spec: { maxReplicas: 3, scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: web }
spec: { minAvailable: 50%, selector: {} }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec:
  {
    rules:
      [
        {
          http:
            {
              paths:
                [
                  {
                    path: /,
                    pathType: Prefix,
                    backend: { service: { name: web, port: { number: 80 } } },
                  },
                ],
            },
        },
      ],
  }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web }
spec: { podSelector: {}, ingress: [{}] }
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: { name: web }
addressType: IPv4
endpoints: [{ addresses: [192.0.2.1], conditions: { ready: false } }]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: web }
rules: [{ apiGroups: [""], resources: ["*"], verbs: [get] }]
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: { name: web }
provisioner: example.com/disk
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: { name: web }
spec: { attachRequired: false }
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: { name: web }
value: -5
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
metadata: { name: web }
handler: runc
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: { name: web }
spec: { config: [{ opaque: { driver: example.com, parameters: { a: [1] } } }] }
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: web }
spec:
  matchConstraints:
    {
      resourceRules:
        [{ apiGroups: [other], apiVersions: [v1], operations: [CREATE], resources: [others] }],
    }
  validations: [{ expression: "true" }]
---
apiVersion: v1
kind: PodTemplate
metadata: { name: web }
template: { metadata: { labels: { app: web } }, spec: { containers: [{ name: web, image: web }] } }
