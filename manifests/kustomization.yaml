# The operator, for a kustomization of yours that names the image. docs/kubernetes.md has an example.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - install.yaml
configurations:
  - kustomize-images.yaml
images:
  # The project does not own this name. The tag is invalid, so that no node pulls anything until you have replaced it.
  - name: ghcr.io/quorate/quorate
    newTag: -set-images-in-your-kustomization
patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: quorate-operator
        namespace: quorate-system
      spec:
        template:
          spec:
            containers:
              - name: operator
                imagePullPolicy: IfNotPresent
