{{- /* The rules in files/rbac.yaml are generated from operator/api/rbac.ts. */ -}}
{{- if .Values.rbac.create }}
{{- $rules := .Files.Get "files/rbac.yaml" | fromYaml }}
{{- $name := include "quorate.fullname" . }}
{{- $clusterWideName := include "quorate.clusterWideName" . }}
{{- $subject := dict "kind" "ServiceAccount" "name" (include "quorate.serviceAccount" .) "namespace" .Release.Namespace }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-leader
  namespace: {{ .Release.Namespace }}
  {{- include "quorate.metadata" (dict "root" .) | nindent 2 }}
rules: {{- toYaml $rules.own | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-leader
  namespace: {{ .Release.Namespace }}
  {{- include "quorate.metadata" (dict "root" .) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-leader}
subjects: {{- list $subject | toYaml | nindent 2 }}
{{- if .Values.watchNamespaces }}
{{- range .Values.watchNamespaces }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ . }}
  {{- include "quorate.metadata" (dict "root" $) | nindent 2 }}
rules: {{- toYaml $rules.namespaced | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ . }}
  {{- include "quorate.metadata" (dict "root" $) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: {{- list $subject | toYaml | nindent 2 }}
{{- end }}
{{- end }}
{{- if or (not .Values.watchNamespaces) .Values.rbac.clusterReads }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterWideName }}
  {{- include "quorate.metadata" (dict "root" .) | nindent 2 }}
rules:
  {{- if not .Values.watchNamespaces }}
  {{- toYaml $rules.namespaced | nindent 2 }}
  {{- end }}
  {{- if .Values.rbac.clusterReads }}
  {{- toYaml $rules.cluster | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $clusterWideName }}
  {{- include "quorate.metadata" (dict "root" .) | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $clusterWideName }}}
subjects: {{- list $subject | toYaml | nindent 2 }}
{{- end }}
{{- if .Values.rbac.aggregate }}
{{- range $role, $aggregated := dict "view" $rules.view "edit" $rules.edit }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $clusterWideName }}-{{ $role }}
  {{- $into := dict (printf "rbac.authorization.k8s.io/aggregate-to-%s" $role) "true" }}
  {{- if eq $role "edit" }}{{ $_ := set $into "rbac.authorization.k8s.io/aggregate-to-admin" "true" }}{{ end }}
  {{- include "quorate.metadata" (dict "root" $ "labels" $into) | nindent 2 }}
rules: {{- toYaml $aggregated | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
