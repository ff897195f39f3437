{{/*
An upgrade must not rename anything: pods with other names would get other volumes. But chart 0.1 gave a subchart's objects
the bare name of the release, which the parent is likely to use too. So the name depends on what the namespace has already.
A parent's named templates replace ours, so avoid those of `helm create holdfast`, whose names end in .name, .fullname or .labels.
*/}}

{{- define "holdfast.isSubchart" -}}
{{ if contains "/charts/" .Template.BasePath }}yes{{ end }}
{{- end }}

{{/* Under an alias, .Chart.Name is that alias. */}}
{{- define "holdfast.application" -}}
{{ .Values.nameOverride | default (.Chart.Name | lower | replace "_" "-") }}
{{- end }}

{{/* The name by the values alone. A tool that only renders cannot see what runs, so only values that chart 0.1 refused may change it. */}}
{{- define "holdfast.wantedName" -}}
{{- if .Values.fullnameOverride }}
{{- .Values.fullnameOverride }}
{{- else if or .Values.nameOverride (and (include "holdfast.isSubchart" .) .Values.enabled) }}
{{- .Release.Name }}-{{ include "holdfast.application" . }}
{{- else }}
{{- .Release.Name }}
{{- end }}
{{- end }}

{{/* Whether the release has a copy of this chart at a .Template.BasePath. Helm before 3.14 may find none. It takes (list $ path). */}}
{{- define "holdfast.isRendered" -}}
{{- /* `include` fails on a missing template. An empty block defines one, but replaces none. */}}
{{- tpl (printf `{{ block %q . }}{{ end }}` (print (index . 1) "/_present.tpl")) (index . 0) }}
{{- end }}

{{/* Whether this release has made an object. It takes (list $ object). */}}
{{- define "holdfast.isInRelease" -}}
{{ if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" (index . 1)) (index . 0).Release.Name }}yes{{ end }}
{{- end }}

{{/* Whether a StatefulSet runs nodes of this release, under any alias. It takes (list $ set). */}}
{{- define "holdfast.hasNodes" -}}
{{ if contains "--data=/var/lib/holdfast/data" (toJson (index . 1).spec) }}{{ include "holdfast.isInRelease" . }}{{ end }}
{{- end }}

{{/* The name of a StatefulSet, if this chart has made it for this release. Chart 0.1 set no labels. It takes (list $ set). */}}
{{- define "holdfast.nameIfOurs" -}}
{{- $ := index . 0 }}{{ $set := index . 1 }}
{{- $chart := dig "metadata" "labels" "helm.sh/chart" "" $set }}
{{- if and (include "holdfast.hasNodes" .) (regexMatch (printf "^$|^%s-[0-9]+[.]" $.Chart.Name) $chart) }}{{ $set.metadata.name }}{{ end }}
{{- end }}

{{/* Whether the chart has made this Secret. A parent may have one with the same name. It takes (list $ secret). */}}
{{- define "holdfast.madeSecret" -}}
{{- if or (not (include "holdfast.isSubchart" (index . 0))) (dig "metadata" "annotations" "holdfast/templates" "" (index . 1)) }}
{{- include "holdfast.isInRelease" . }}
{{- end }}
{{- end }}

{{/* The name of the nodes that an upgrade finds. The usual upgrade needs no right to list StatefulSets. */}}
{{- define "holdfast.runningName" -}}
{{- $name := include "holdfast.nameIfOurs" (list . (lookup "apps/v1" "StatefulSet" .Release.Namespace (include "holdfast.wantedName" .))) }}
{{- if not $name }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- $name = $name | default (include "holdfast.nameIfOurs" (list $ .)) }}
{{- end }}
{{- end }}
{{- $name }}
{{- end }}

{{/* The release's name, if only a subchart with that name has left claims behind. */}}
{{- define "holdfast.formerName" -}}
{{- if and (include "holdfast.isSubchart" .) (not (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name)) }}
{{- $owners := list }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- $app := dig "metadata" "labels" "app" "" . }}
{{- if hasPrefix (printf "data-%s-" $app) .metadata.name }}{{ $owners = append $owners $app }}{{ end }}
{{- end }}
{{- if and (has .Release.Name $owners) (not (has (include "holdfast.wantedName" .) $owners)) }}{{ .Release.Name }}{{ end }}
{{- end }}
{{- end }}

{{/* The name of the StatefulSet, with which all other names begin. The context keeps it, because each lookup is a request. */}}
{{- define "holdfast.baseName" -}}
{{- if not .holdfastName }}
{{- $name := "" }}
{{- if .Release.IsUpgrade }}{{ $name = include "holdfast.runningName" . }}{{ end }}
{{- if not (or $name .Values.fullnameOverride .Values.nameOverride) }}{{ $name = include "holdfast.formerName" . }}{{ end }}
{{- $_ := set . "holdfastName" ($name | default (include "holdfast.wantedName" .)) }}
{{- end }}
{{- .holdfastName }}
{{- end }}

{{/* Whether the chart is being installed. A subchart may also arrive with an upgrade of its parent. */}}
{{- define "holdfast.isNew" -}}
{{- if .Release.IsInstall }}yes
{{- else if include "holdfast.isSubchart" . }}
{{- if not (lookup "v1" "ConfigMap" .Release.Namespace (print (include "holdfast.baseName" .) "-defaults")) }}yes{{ end }}
{{- end }}
{{- end }}

{{/* The hook that runs before the first pods exist, and at no later upgrade. */}}
{{- define "holdfast.firstHook" -}}
{{ if and .Release.IsUpgrade (include "holdfast.isNew" .) }}pre-upgrade{{ else }}pre-install{{ end }}
{{- end }}
