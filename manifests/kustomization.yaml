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
  # The operator gives its own image to Jobs and members. It reads that image from an annotation, which `images` replaces too.
  # OPERATOR_IMAGE keeps a `value`, as in install.yaml and the chart, because Kubernetes rejects a variable with two sources.
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: quorate-operator
        namespace: quorate-system
      spec:
        template:
          metadata:
            annotations:
              quorate-operator-image: ghcr.io/quorate/quorate
          spec:
            containers:
              - name: operator
                imagePullPolicy: IfNotPresent
                env:
                  - name: ANNOTATED_IMAGE
                    valueFrom:
                      fieldRef:
                        apiVersion: v1
                        fieldPath: metadata.annotations['quorate-operator-image']
                  - name: OPERATOR_IMAGE
                    value: $(ANNOTATED_IMAGE)
