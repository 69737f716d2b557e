# The user web of the cluster kv. It owns all keys below web/ and reads those below config/. An application mounts the Secret web.
# The cluster needs spec.auth (docs/kubernetes.md#users-and-roles). Until it has that, the user gets no Secret.
apiVersion: quorate.io/v1alpha1
kind: QuorateUser
metadata:
  name: web
spec:
  clusterRef:
    name: kv
  permissions:
    - prefix: web/
    - prefix: config/
      access: Read
