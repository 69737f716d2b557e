{{- define "quorate.fullname" -}}
{{- $name := .Values.nameOverride | default .Chart.Name }}
{{- if .Values.fullnameOverride }}{{ .Values.fullnameOverride | trunc 63 | trimSuffix "-" }}
{{- else if contains $name .Release.Name }}{{ .Release.Name | trunc 63 | trimSuffix "-" }}
{{- else }}{{ printf "%s-%s" .Release.Name $name | trunc 63 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- /* Name of cluster-scoped objects. An operator for some namespaces may have siblings, which often have the same release name in
other namespaces. */ -}}
{{- define "quorate.clusterWideName" -}}
{{ include "quorate.fullname" . }}{{ if .Values.watchNamespaces }}-{{ .Release.Namespace }}{{ end }}
{{- end }}

{{- define "quorate.serviceAccount" -}}
{{ .Values.serviceAccount.name | default (.Values.serviceAccount.create | ternary (include "quorate.fullname" .) "default") }}
{{- end }}

{{- define "quorate.image" -}}
{{- if .Values.image.digest }}{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else }}{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}{{ end }}
{{- end }}

{{- /* "true" for the repository that the project does not own, and otherwise empty. */ -}}
{{- define "quorate.isDefaultRepository" -}}
{{ if eq .Values.image.repository "ghcr.io/quorate/quorate" }}true{{ end }}
{{- end }}

{{- define "quorate.pullPolicy" -}}
{{ .Values.image.pullPolicy | default (include "quorate.isDefaultRepository" . | empty | ternary "IfNotPresent" "Never") }}
{{- end }}

{{- /* A list of {name}; empty without Secrets. */ -}}
{{- define "quorate.pullSecrets" -}}
{{- $secrets := list }}
{{- range concat .Values.imagePullSecrets .Values.pullSecrets }}
{{- $secrets = append $secrets (kindIs "string" . | ternary (dict "name" .) .) }}
{{- end }}
{{- with uniq $secrets }}{{ toYaml . }}{{ end }}
{{- end }}

{{- /* The same whatever the values are, because the selector of a Deployment cannot change. */ -}}
{{- define "quorate.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "quorate.labels" -}}
{{ include "quorate.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- /* Labels and annotations of an object. Takes a dict: `root` is the chart's context, and `labels` and `annotations` are added to
those that all objects have. `own` replaces the chart's labels. None of the added ones can replace them. */ -}}
{{- define "quorate.metadata" -}}
{{- $own := .own | default (include "quorate.labels" .root) }}
{{- $labels := merge dict (.labels | default dict) .root.Values.commonLabels }}
{{- range $key, $_ := fromYaml $own }}{{ $_ := unset $labels $key }}{{ end -}}
labels:
  {{- $own | nindent 2 }}
  {{- with $labels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with merge dict (.annotations | default dict) .root.Values.commonAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The other release that has this CustomResourceDefinition, as NAMESPACE/NAME; empty if there is none, or if it was uninstalled.
Helm would refuse to install a second release with the same definitions. `helm template` asks no API server, and finds none.
Takes a dict: `root` is the chart's context, and `name` that of the definition. */ -}}
{{- define "quorate.definitionOwner" -}}
{{- $definition := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" .name | default dict }}
{{- $annotations := dig "metadata" "annotations" dict $definition }}
{{- $name := get $annotations "meta.helm.sh/release-name" }}
{{- $namespace := get $annotations "meta.helm.sh/release-namespace" }}
{{- if and $name (or (ne $name .root.Release.Name) (ne $namespace .root.Release.Namespace)) }}
{{- $selector := dict "app.kubernetes.io/name" .root.Chart.Name "app.kubernetes.io/instance" $name }}
{{- $isInstalled := false }}
{{- range (lookup "apps/v1" "Deployment" $namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- if eq (pick $labels "app.kubernetes.io/name" "app.kubernetes.io/instance" | toJson) (toJson $selector) }}{{ $isInstalled = true }}{{ end }}
{{- end }}
{{- if $isInstalled }}
{{- if ne (get $annotations "helm.sh/resource-policy") "keep" }}
{{- fail (printf "the release %s/%s has the CustomResourceDefinitions with crds.keep=false: if it were uninstalled, the clusters of this release would be deleted too. Upgrade it with crds.keep=true first, or install this one with crds.enabled=false" $namespace $name) }}
{{- end }}
{{- printf "%s/%s" $namespace $name }}
{{- end }}
{{- end }}
{{- end }}
