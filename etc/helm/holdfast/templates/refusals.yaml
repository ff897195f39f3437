{{- /* What values.schema.json cannot say. This file makes no object. */}}
{{- $name := include "holdfast.baseName" . }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,39}$" $name) }}
{{- fail (printf "%q would be the name of the pods and Services: it must begin with a letter, and have at most 40 characters and no dot; choose another for the release or in fullnameOverride" $name) }}
{{- end }}
{{- if and (or .Values.fullnameOverride .Values.nameOverride) (ne $name (include "holdfast.wantedName" .)) }}
{{- fail (printf "an upgrade cannot rename %s, because its pods would lose their volumes: set fullnameOverride=%s" $name $name) }}
{{- end }}
{{- if not .Values.image.repository }}
{{- fail "set image.repository to the image of holdfastd in your registry" }}
{{- end }}
{{- if not (or .Values.image.tag .Values.image.digest) }}
{{- fail "set image.tag or image.digest" }}
{{- end }}
{{- if contains "+" .Values.image.tag }}
{{- fail "image.tag cannot have a +; write - in its place, as the release's image does" }}
{{- end }}
{{- if and .Values.access.enabled (not .Values.tls.enabled) }}
{{- fail "access.enabled needs tls.enabled, because the nodes are admins by their certificate" }}
{{- end }}
{{- if not .Values.hooks }}
{{- if .Values.restore.from }}
{{- fail "restore.from needs hooks" }}
{{- end }}
{{- if or (include "holdfast.makesCertificate" .) (and .Values.tls.enabled (not .Values.tls.peerSecretName)) }}
{{- fail "without hooks, set tls.peerSecretName, and tls.secretName or certManager: each rendering would make other keys" }}
{{- end }}
{{- end }}
{{- if and (.Values.certManager).enabled (not (and .Values.tls.enabled ((.Values.certManager).issuerRef).name)) }}
{{- fail "certManager.enabled needs tls.enabled and certManager.issuerRef.name" }}
{{- end }}
{{- if and ((.Values.metrics).podMonitor).enabled (not (.Values.metrics).enabled) }}
{{- fail "metrics.podMonitor.enabled needs metrics.enabled" }}
{{- end }}
{{- if (.Values.serviceAccountIssuer).enabled }}
{{- if not (and .Values.hooks .Values.access.enabled) }}
{{- fail "serviceAccountIssuer.enabled needs hooks and access.enabled" }}
{{- end }}
{{- $audience := include "holdfast.audience" . }}
{{- if or (eq $audience (.Values.serviceAccountIssuer.url | default "")) (regexMatch "^(https://)?kubernetes([.]default([.]svc.*)?)?/?$|^(api|k3s|rke2)$" $audience) }}
{{- fail "serviceAccountIssuer.audience must not be that of kube-apiserver, or clients would send Holdfast tokens that also work there" }}
{{- end }}
{{- range $principal, $_ := .Values.serviceAccountIssuer.principals }}
{{- if has $principal (list "anonymous" "nodes" $.Values.access.principal) }}
{{- fail (printf "serviceAccountIssuer.principals cannot replace the principal %q: choose another name" $principal) }}
{{- end }}
{{- if not (regexMatch "^[A-Za-z0-9][-A-Za-z0-9._@]{0,63}$" $principal) }}
{{- fail (printf "serviceAccountIssuer.principals has %q, but a name has up to 64 letters, digits and ._-@, and begins with a letter or digit" $principal) }}
{{- end }}
{{- end }}
{{- end }}
{{- if or (.Values.commonLabels).app (.Values.podLabels).app }}
{{- fail "commonLabels and podLabels cannot have the label app, by which the chart selects its nodes" }}
{{- end }}
{{- range $option, $_ := .Values.options }}
{{- if regexMatch "^(node-)?(id|data)$|^(cluster-)?(members|join|bootstrap|new-cluster)$|^(http|peer)(-listen|-advertise)?$" (replace "_" "-" $option) }}
{{- fail (printf "options.%s is refused, because the chart decides on the names, addresses and members of the nodes" $option) }}
{{- end }}
{{- range $port := list "consul" "metrics" }}
{{- if and (index $.Values $port | default dict).enabled (eq (replace "_" "-" $option) (print $port "-listen")) }}
{{- fail (printf "remove options.%s, because %s.enabled sets it" $option $port) }}
{{- end }}
{{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if ne $.Values.tls.enabled (contains "--peer-secret-file=" (toJson .spec.template.spec.containers)) }}
{{- fail "an upgrade cannot change tls.enabled, because the first new pod could not reach the old ones" }}
{{- end }}
{{- /* The controller begins with the last pod, whatever the state of the others, and goes on only once that pod is ready. */}}
{{- $size := min .spec.replicas $.Values.replicas | int }}
{{- $changes := ne (dig "metadata" "annotations" "holdfast/pod-hash" "" .) (include "holdfast.nodePod" $ | sha256sum) }}
{{- if and $changes (lt (dig "status" "readyReplicas" 0 . | int) (int .spec.replicas)) (ne .spec.updateStrategy.type "OnDelete") (ne (int $.Values.forceRevision) (int $.Release.Revision)) }}
{{- $down := list }}
{{- range $ordinal := until $size }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name $ordinal) }}
{{- $ready := false }}
{{- range dig "status" "conditions" list $pod }}
{{- $ready = or $ready (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) }}
{{- end }}
{{- if not $ready }}
{{- $down = append $down (printf "%s-%d" $name $ordinal) }}
{{- end }}
{{- end }}
{{- $first := printf "%s-%d" $name (sub $size 1) }}
{{- if and $down (not (has $first $down)) (eq (sub $size (len $down)) (add1 (div $size 2))) }}
{{- fail (printf "this upgrade would restart %s and lose the quorum, because of unready pods: %s. Repair them first. If they need this upgrade, see \"If a pod is not ready\" in KUBERNETES.md. To accept the outage this once, add --set forceRevision=%d" $first (join ", " $down) $.Release.Revision) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Release.IsUpgrade (not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name)) (include "holdfast.isRendered" (list . .Template.BasePath)) }}
{{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
{{- if and (include "holdfast.hasNodes" (list $ .)) (not (include "holdfast.isRendered" (list $ (dig "metadata" "annotations" "holdfast/templates" "" .)))) }}
{{- fail (printf "this upgrade would delete the cluster %s and create %s: to keep it under a new alias, set fullnameOverride=%s; otherwise, use two upgrades" .metadata.name $name .metadata.name) }}
{{- end }}
{{- end }}
{{- end }}

{{- if and .Release.IsUpgrade .Values.hooks .Values.access.enabled }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace (include "holdfast.tlsSecret" .) }}
{{- /* A parent may replace its own Secret in this upgrade. */}}
{{- if or (include "holdfast.madeSecret" (list . $secret)) (not (include "holdfast.isInRelease" (list . $secret))) }}
{{- $admin := include "holdfast.adminName" . }}
{{- $base64 := dig "data" "tls.crt" "" $secret | b64dec | regexFind "BEGIN CERTIFICATE-----[^-]+" | trimPrefix "BEGIN CERTIFICATE-----" | nospace }}
{{- /* Helm cannot parse a certificate. In DER, a short name follows one byte with its length. */}}
{{- if and $base64 (lt (len $admin) 128) (not (contains (printf "%c%s" (len $admin) $admin) (b64dec $base64))) }}
{{- fail (printf "the certificate in the Secret %s lacks the name %s, so the admin would be locked out: set access.certificateName to one of its names" $secret.metadata.name $admin) }}
{{- end }}
{{- end }}
{{- end }}

{{- if include "holdfast.isNew" . }}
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
