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

{{- define "pgweir.conf" -}}
listen_addresses = '*'
port = 9999
http_listen_addresses = '*'
http_port = 9797
unix_socket_directories = ''
pcp_listen_addresses = ''
pcp_socket_dir = ''
pid_file_name = '/tmp/pgweir.pid'
work_dir = '/tmp'
pool_passwd = '/etc/pgweir/secret/users'
{{- if not (or (dig "limits" "cpu" "" (.Values.resources | default dict)) .Values.parameters.num_init_children) }}
num_init_children = 2
{{- end }}
{{- if .Values.tlsSecret }}
client_tls_sslmode = require
client_tls_cert_file = '/etc/pgweir/tls/tls.crt'
client_tls_key_file = '/etc/pgweir/tls/tls.key'
{{- end }}
{{- range $name, $value := .Values.parameters }}
{{- if not (kindIs "invalid" $value) }}
{{ $name }} = {{ include "pgweir.value" $value }}
{{- end }}
{{- end }}
{{ .Values.extraConfig }}
{{- end }}
