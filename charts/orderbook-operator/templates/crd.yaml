{{- /*
All installations of a cluster share the definition, and it outlives its release. Helm refuses an object of another
release with a message that leads to deleting it, which would delete all groups. So a definition of another owner is
left alone if it is the same, and otherwise the message has safe remedies.
*/}}
{{- if .Values.crds.install }}
{{- $file := .Files.Get "files/crd.yaml" }}
{{- $definition := fromYaml $file }}
{{- $name := $definition.metadata.name }}
{{- $live := lookup $definition.apiVersion $definition.kind "" $name }}
{{- $found := dig "metadata" "annotations" dict $live }}
{{- $release := get $found "meta.helm.sh/release-name" }}
{{- $namespace := get $found "meta.helm.sh/release-namespace" }}
{{- if or (not $live) (and (eq $release .Release.Name) (eq $namespace .Release.Namespace)) }}
{{- $annotations := dict "helm.sh/resource-policy" "keep" "orderbook.dev/checksum" (sha256sum $file) }}
{{- $_ := set $definition.metadata "annotations" $annotations }}
{{- $_ := set $definition.metadata "labels" (include "orderbook-operator.labels" . | fromYaml) }}
{{ toYaml $definition }}
{{- else if ne (get $found "orderbook.dev/checksum") (sha256sum $file) }}
{{- $owner := ternary (printf "belongs to the release %s in %s" $release $namespace) "was not installed by Helm" (ne $release "") }}
{{- fail (join "\n" (list
  (printf "the definition %s %s, and may differ from that of this chart." $name $owner)
  "Do NOT delete it: that deletes all groups."
  "If it is as new as this chart or newer, keep it: add --set crds.install=false"
  "If it is older, give it to this release, and repeat the command (with Helm 4, add --force-conflicts):"
  (printf "  kubectl label crd %s --overwrite app.kubernetes.io/managed-by=Helm" $name)
  (printf "  kubectl annotate crd %s --overwrite meta.helm.sh/release-name=%s meta.helm.sh/release-namespace=%s" $name .Release.Name .Release.Namespace)
)) }}
{{- end }}
{{- end }}
