# Allows a downgrade to the previous minor version if the operator cannot tell whether it reads the data.
# Then set spec.version of the cluster to it.
apiVersion: quorate.io/v1alpha1
kind: QuorateTask
metadata:
  name: kv-downgrade
spec:
  clusterRef:
    name: kv
  downgrade:
    version: 0.5.0
