{{/* Not .Chart.Name, which follows an alias: a cluster that is renamed loses its volumes. */}}
{{- define "walle.app" -}}
{{ .Values.nameOverride | default "walle" }}
{{- end }}

{{/* The name of the StatefulSet, and of the Service for clients. Kubernetes appends up to 11 characters in labels. */}}
{{- define "walle.name" -}}
{{- $app := include "walle.app" . -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name) -}}
{{- if gt (len $name) 52 }}{{ fail "the release name is too long: the StatefulSet's name can have 52 characters" }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* Fails if another alias of this chart has the same name. .Release is the only map that all aliases share. */}}
{{- define "walle.reserveName" -}}
{{- $name := include "walle.name" . -}}
{{- $key := print "walle/" $name -}}
{{- with get .Release $key -}}
{{- fail (printf "%s and %s would both be named %s: set nameOverride for the one that is new" . $.Chart.Name $name) -}}
{{- end -}}
{{- $_ := set .Release $key .Chart.Name -}}
{{- end }}

{{/* The domain of the pods' names. */}}
{{- define "walle.domain" -}}
{{ include "walle.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The first three pods found the cluster, and others join it. So a change of replicas restarts no pod. */}}
{{- define "walle.founders" -}}
{{- range $i := until 3 -}}
{{- $pod := printf "%s-%d" (include "walle.name" $) $i -}}
{{ if $i }},{{ end }}{{ $pod }}={{ $pod }}.{{ include "walle.domain" $ }}:7433
{{- end -}}
{{- end }}

{{- define "walle.selector" -}}
app.kubernetes.io/name: {{ include "walle.app" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "walle.labels" -}}
{{ include "walle.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ regexReplaceAll "[-_.]+$" (printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63) "" }}
{{- end }}

{{/* What the node's container and its init container have in common. */}}
{{- define "walle.container" -}}
image: {{ printf "%s:%v" .Values.image.repository (ternary .Values.image.tag (int64 .Values.image.tag) (kindIs "string" .Values.image.tag)) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
