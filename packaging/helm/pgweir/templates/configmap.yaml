apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "pgweir.name" . }}
  labels: {{- include "pgweir.labels" . | nindent 4 }}
data:
  pgweir.conf: |
    {{- include "pgweir.conf" . | nindent 4 }}
