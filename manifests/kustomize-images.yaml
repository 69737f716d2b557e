# The operator gives its own image to Jobs and members, and reads it from the variable OPERATOR_IMAGE. With this file, `images`
# replaces that value too, also in a kustomization that has this folder as a resource.
images:
  - kind: Deployment
    path: spec/template/spec/containers[]/env[]/value
