# A further field that `images` replaces, also in a kustomization that has this folder as a resource.
images:
  - kind: Deployment
    path: spec/template/metadata/annotations/quorate-operator-image
