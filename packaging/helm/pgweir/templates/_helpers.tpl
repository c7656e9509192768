{{/* Short enough for the suffix "-metrics". */}}
{{- define "pgweir.name" -}}
{{- ternary .Release.Name (printf "%s-pgweir" .Release.Name) (contains "pgweir" .Release.Name) | trunc 55 | trimSuffix "-" -}}
{{- end }}

{{- define "pgweir.selector" -}}
app.kubernetes.io/name: pgweir
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "pgweir.labels" -}}
{{ include "pgweir.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* YAML reads 20261227 and 1.10 as floating-point numbers, which loses their spelling. */}}
{{- define "pgweir.tag" -}}
{{- $tag := required "image.tag is required" .Values.image.tag -}}
{{- if not (or (kindIs "string" $tag) (kindIs "int64" $tag)) -}}
{{- fail "image.tag must be a string: put it in quotes" -}}
{{- end -}}
{{- $tag -}}
{{- end }}

{{/* A value in pgweir.conf. toJson keeps a large number from becoming 1e+06. */}}
{{- define "pgweir.value" -}}
{{- if kindIs "string" . -}}
'{{ . | replace "\\" "\\\\" | replace "'" "\\'" | replace "\n" " " }}'
{{- else if kindIs "slice" . -}}
{{ include "pgweir.value" (join "," .) }}
{{- else -}}
{{ toJson . }}
{{- end -}}
{{- end }}

{{/* The meaning of causal_reads: auto. If replicas is null or 0, an autoscaler may start several. */}}
{{- define "pgweir.causalReads" -}}
{{- $isSingle := eq (int .Values.replicas) 1 -}}
{{- $predatesStrict := regexMatch "^v?0[.][1-5]([^0-9]|$)" (include "pgweir.tag" .) -}}
{{- ternary "global" "strict" (or $isSingle $predatesStrict) -}}
{{- end }}

{{- define "pgweir.conf" -}}
{{- range $name := list "port" "listen_port" "http_port" -}}
{{- if hasKey $.Values.parameters $name -}}
{{- fail (printf "parameters.%s cannot be set: the pod's ports are fixed. Clients connect to service.port" $name) -}}
{{- end -}}
{{- end -}}
listen_addresses = '*'
port = 9999
http_listen_addresses = '*'
http_port = 9797
unix_socket_directories = '/tmp'
pcp_listen_addresses = ''
pcp_socket_dir = ''
pid_file_name = '/tmp/pgweir.pid'
work_dir = '/tmp'
pool_passwd = '/etc/pgweir/secret/users'
{{- if not (or (dig "limits" "cpu" "" (.Values.resources | default dict)) .Values.parameters.num_init_children) }}
num_init_children = 2
{{- end }}
{{- /* A CA file implies prefer by itself, or verify-full if it is "system". */}}
{{- if not (regexMatch "(?i)server_tls_(sslmode|ca_file)" (toJson (list .Values.parameters .Values.extraConfig .Values.extraEnv))) }}
server_tls_sslmode = prefer
{{- end }}
{{- if .Values.tlsSecret }}
client_tls_sslmode = require
client_tls_cert_file = '/etc/pgweir/tls/tls.crt'
client_tls_key_file = '/etc/pgweir/tls/tls.key'
{{- end }}
{{- range $name, $value := .Values.parameters }}
{{- if and (eq $name "causal_reads") (eq (toString $value) "auto") }}
causal_reads = '{{ include "pgweir.causalReads" $ }}'
{{- else if not (kindIs "invalid" $value) }}
{{ $name }} = {{ include "pgweir.value" $value }}
{{- end }}
{{- end }}
{{ .Values.extraConfig }}
{{- end }}
