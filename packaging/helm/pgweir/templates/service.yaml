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
    {{- with .Values.service.readerPort }}
    - {name: reader, port: {{ . }}, targetPort: reader}
    {{- end }}
---
# The replicas forward cancel requests to each other, also to one that is draining.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pgweir.name" . }}-peers
  labels: {{- include "pgweir.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "pgweir.selector" . | nindent 4 }}
  ports:
    - {name: postgresql, port: 9999, targetPort: postgresql}
