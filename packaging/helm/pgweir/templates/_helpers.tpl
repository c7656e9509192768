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

{{/* All of the user's own settings, to search for a parameter's name. */}}
{{- define "pgweir.ownSettings" -}}
{{- toJson (list .Values.parameters .Values.extraConfig .Values.extraEnv) | lower -}}
{{- end }}

{{/* These are variables, because an older image ignores them but would refuse the parameters. */}}
{{- define "pgweir.env" -}}
{{- $own := include "pgweir.ownSettings" . -}}
{{- $drain := max 0 (sub (int .Values.terminationGracePeriodSeconds) (add (int .Values.preStopSeconds) 10)) -}}
{{- $peers := printf "%s-peers.%s.svc" (include "pgweir.name" .) .Release.Namespace -}}
{{- range $name, $value := dict "peer_host" $peers "readiness_requires_login" "on" "reload_security_files" "on" "shutdown_drain_time" $drain }}
{{- if not (contains $name $own) }}
- {name: PGWEIR_{{ upper $name }}, value: {{ quote $value }}}
{{- end }}
{{- end }}
{{- if or .Values.backends (not (contains "backend_discovery_host" $own)) }}
- name: PGWEIR_BACKENDS
  value: {{ join "," .Values.backends | required "backends is required, or parameters.backend_discovery_host" | quote }}
{{- end }}
{{- end }}

{{- define "pgweir.conf" -}}
{{- range $name := list "port" "listen_port" "http_port" "standby_port" -}}
{{- if hasKey $.Values.parameters $name -}}
{{- fail (printf "parameters.%s cannot be set: the pod's ports are fixed. Clients connect to service.port and service.readerPort" $name) -}}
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
{{- if .Values.service.readerPort }}
standby_port = 9998
{{- end }}
{{- if not .Values.backends }}
backend_discovery = dns
{{- end }}
{{- if not (or (dig "limits" "cpu" "" (.Values.resources | default dict)) .Values.parameters.num_init_children) }}
num_init_children = 2
{{- end }}
{{- if .Values.serverCaSecret }}
server_tls_sslmode = verify-full
server_tls_ca_file = '/etc/pgweir/server-ca/ca.crt'
{{- end }}
{{- if .Values.tlsSecret }}
client_tls_sslmode = require
client_tls_cert_file = '/etc/pgweir/tls/tls.crt'
client_tls_key_file = '/etc/pgweir/tls/tls.key'
{{- end }}
{{- range $name, $value := .Values.parameters }}
{{- $isDefault := or (kindIs "invalid" $value) (and (eq $name "causal_reads") (eq (toString $value) "auto")) }}
{{- if not $isDefault }}
{{ $name }} = {{ include "pgweir.value" $value }}
{{- end }}
{{- end }}
{{ .Values.extraConfig }}
{{- end }}
