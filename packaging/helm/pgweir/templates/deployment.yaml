apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "pgweir.name" . }}
  labels: {{- include "pgweir.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{- include "pgweir.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "pgweir.labels" . | nindent 8 }}
        {{- range $name, $value := omit (.Values.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/managed-by" }}
        {{ quote $name }}: {{ ternary (quote $value) (toJson $value | quote) (kindIs "string" $value) }}
        {{- end }}
      annotations:
        checksum/config: {{ include "pgweir.conf" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      enableServiceLinks: false
      automountServiceAccountToken: false
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      {{- if .Values.topologySpreadConstraints }}
      topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
      {{- else if gt (int .Values.replicas) 1 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "pgweir.selector" . | nindent 14 }}
      {{- end }}
      containers:
        - name: pgweir
          image: "{{ .Values.image.repository }}:{{ include "pgweir.tag" . }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [pgweir, -n, --drain, -f, /etc/pgweir/config/pgweir.conf]
          env:
            {{- include "pgweir.env" . | trim | nindent 12 }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: postgresql, containerPort: 9999}
            - {name: http, containerPort: 9797}
            {{- if .Values.service.readerPort }}
            - {name: reader, containerPort: 9998}
            {{- end }}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            preStop:
              exec:
                command: [sleep, {{ .Values.preStopSeconds | quote }}]
          securityContext: {{ toJson .Values.securityContext }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: config, mountPath: /etc/pgweir/config, readOnly: true}
            - {name: secret, mountPath: /etc/pgweir/secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /etc/pgweir/tls, readOnly: true}
            {{- end }}
            {{- if .Values.serverCaSecret }}
            - {name: pgweir-server-ca, mountPath: /etc/pgweir/server-ca, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "pgweir.name" . }}
        - name: secret
          secret:
            secretName: {{ required "existingSecret is required" .Values.existingSecret | quote }}
            defaultMode: 288 # 0440
        - name: tmp
          emptyDir: {}
        {{- with .Values.tlsSecret }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
        {{- end }}
        {{- with .Values.serverCaSecret }}
        - name: pgweir-server-ca
          secret:
            secretName: {{ quote . }}
            items: [{key: ca.crt, path: ca.crt}] # the Secret may also have the CA's key
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
