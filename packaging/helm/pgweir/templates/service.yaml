apiVersion: v1
kind: Service
metadata:
  name: {{ include "pgweir.name" . }}
  labels: {{- include "pgweir.labels" . | nindent 4 }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "pgweir.selector" . | nindent 4 }}
  ports:
    - {name: postgresql, port: {{ .Values.service.port }}, targetPort: postgresql}
