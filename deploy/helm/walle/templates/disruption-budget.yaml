# One pod at a time, also in a large cluster: any two nodes may be the majority of some stream.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "walle.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walle.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "walle.selector" . | nindent 6 }}
