{{- /* What values.schema.json cannot say. This file makes no object. */}}
{{- $name := .Release.Name }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) }}
{{- fail "the release's name is that of the pods and Services: it must begin with a letter, and have at most 40 characters and no dot" }}
{{- end }}
{{- if contains "+" .Values.image.tag }}
{{- fail "image.tag cannot have a +; write - in its place, as the release's image does" }}
{{- end }}
{{- if and .Values.access.enabled (not .Values.tls.enabled) }}
{{- fail "access.enabled needs tls.enabled, because the nodes are admins by their certificate" }}
{{- end }}
{{- if not .Values.hooks }}
{{- if or .Values.access.enabled .Values.restore.from }}
{{- fail "access.enabled and restore.from need hooks" }}
{{- end }}
{{- if and .Values.tls.enabled (not (and .Values.tls.secretName .Values.tls.peerSecretName)) }}
{{- fail "without hooks, set tls.secretName and tls.peerSecretName: each rendering would make other keys" }}
{{- end }}
{{- end }}
{{- range $option, $_ := .Values.options }}
{{- if regexMatch "^(node-)?(id|data)$|^(cluster-)?(members|join|bootstrap|new-cluster)$|^(http|peer)(-listen|-advertise)?$" (replace "_" "-" $option) }}
{{- fail (printf "options.%s is refused, because the chart decides on the names, addresses and members of the nodes" $option) }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if ne $.Values.tls.enabled (contains "--peer-secret-file=" (toJson .spec.template.spec.containers)) }}
{{- fail "an upgrade cannot change tls.enabled, because the first new pod could not reach the old ones" }}
{{- end }}
{{- end }}

{{- if .Release.IsInstall }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
{{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name }}
{{- if $.Values.restore.from }}
{{- fail (printf "restore.from needs new volumes, but the claim %s exists: nodes with old data would revive the old cluster" .metadata.name) }}
{{- end }}
{{- if ge (atoi (trimPrefix (printf "data-%s-" $name) .metadata.name)) (int $.Values.replicas) }}
{{- fail (printf "the claim %s would get no pod: raise replicas to the former number, or delete the claim if its member was removed" .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
