{{- /* holdfast.isRendered looks for this file. */ -}}
yes
