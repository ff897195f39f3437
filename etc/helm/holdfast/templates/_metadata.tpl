{{/*
Tools find objects by Kubernetes' recommended labels. The chart's own selectors use only `app`, because that of a StatefulSet cannot change.
These labels have no version, so that a new chart alone restarts no pod. It takes (list $ component further-labels).
*/}}
{{- define "holdfast.recommendedLabels" -}}
{{- $ := index . 0 }}
{{- $own := dict "app.kubernetes.io/name" (include "holdfast.application" $) "app.kubernetes.io/instance" $.Release.Name }}
{{- $_ := set $own "app.kubernetes.io/component" (index . 1) }}
{{- merge $own (index . 2 | default dict) ($.Values.commonLabels | default dict) | toYaml }}
{{- end }}

{{/* The labels of a pod. It takes the same. */}}
{{- define "holdfast.podLabels" -}}
{{- $ := index . 0 }}
{{- include "holdfast.recommendedLabels" (list $ (index . 1) (merge (index . 2) ($.Values.podLabels | default dict))) }}
{{- end }}

{{/*
The labels and annotations of an object. It takes a dict of `root`, and perhaps `labels`, `annotations`, `component`, and `hook`:
the hooks at which Helm makes it; Helm deletes it when they have succeeded
*/}}
{{- define "holdfast.metadata" -}}
{{- $ := .root }}
{{- $chart := printf "%s-%s" $.Chart.Name $.Chart.Version | replace "+" "_" }}
{{- $labels := dict "helm.sh/chart" $chart "app.kubernetes.io/managed-by" $.Release.Service }}
{{- with $.Values.image.tag | splitList "@" | first | trunc 63 | trimAll "-_." }}
{{- $_ := set $labels "app.kubernetes.io/version" . }}
{{- end }}
{{- $hook := dict }}
{{- with .hook }}{{ $hook = dict "helm.sh/hook" . "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}{{ end -}}
labels: {{- include "holdfast.recommendedLabels" (list $ (.component | default "server") (merge $labels (.labels | default dict))) | nindent 2 }}
{{- /* By this path, an upgrade tells a subchart's objects from those of its parent and of other aliases. */}}
{{- $origin := empty (include "holdfast.isSubchart" $) | ternary dict (dict "holdfast/templates" $.Template.BasePath) }}
{{- with merge $hook $origin (.annotations | default dict) ($.Values.commonAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
