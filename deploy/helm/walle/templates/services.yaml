# Gives each pod its name. Nodes have to find each other before they can become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "walle.name" . }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walle.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "walle.selector" . | nindent 4 }}
  ports:
    - {name: sql, port: 7432, targetPort: sql}
    - {name: peer, port: 7433, targetPort: peer}
    - {name: metrics, port: 7434, targetPort: metrics}
---
# Leads clients to a node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "walle.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walle.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.service.annotations | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "walle.selector" . | nindent 4 }}
  ports:
    - {name: sql, port: 7432, targetPort: sql}
