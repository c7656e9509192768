{{- if .Values.serviceMonitor.enabled }}
# The HTTP port has no authentication, so it stays off the main Service, which may be a load balancer.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "pgweir.name" . }}-metrics
  labels: {{- include "pgweir.labels" . | nindent 4 }}
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "pgweir.selector" . | nindent 4 }}
  ports:
    - {name: http, port: 9797, targetPort: http}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "pgweir.name" . }}
  labels: {{- include "pgweir.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "pgweir.selector" . | nindent 6 }}
      app.kubernetes.io/component: metrics
  endpoints:
    - {port: http, path: /metrics, interval: {{ .Values.serviceMonitor.interval }}}
{{- end }}
