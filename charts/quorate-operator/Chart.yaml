apiVersion: v2
name: quorate-operator
description: Runs clusters of Quorate, a replicated key-value store that speaks the etcd v3 protocol, from custom resources
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.31.0-0"
keywords: [quorate, etcd, key-value, operator, database]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Deep Insights
