{{- $tls := .Values.tls.secretName }}
{{- $password := .Values.tls.passwordSecretName }}
{{- if eq (empty $tls) (not .Values.insecure) }}
{{- fail "set either tls.secretName, or insecure=true to let anyone who can reach a pod read and write everything" }}
{{- end }}
{{- if and .Values.insecure (ne .Values.service.type "ClusterIP") }}
{{- fail "a Service of a type other than ClusterIP needs tls.secretName" }}
{{- end }}
{{- include "walle.reserveName" . }}
{{- /* After helm upgrade --reuse-values, these values may be missing. */}}
{{- $archive := .Values.archive | default dict }}
{{- $majorityWait := ternary .Values.majorityWaitSeconds 3600 (hasKey .Values "majorityWaitSeconds") | int }}
{{- $scheme := ternary "HTTP" "HTTPS" .Values.insecure -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "walle.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "walle.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "walle.name" . }}-nodes
  podManagementPolicy: Parallel # no node is ready until a majority runs
  updateStrategy: {type: RollingUpdate}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: {{- include "walle.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "walle.selector" . | nindent 8 }}
      annotations: {{- toYaml .Values.podAnnotations | nindent 8 }}
    spec:
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false # a node reads its flags from variables that begin with WALLE_
      terminationGracePeriodSeconds: {{ add $majorityWait .Values.terminationGracePeriodSeconds }}
      imagePullSecrets: {{- toYaml .Values.imagePullSecrets | nindent 8 }}
      nodeSelector: {{- toYaml .Values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      priorityClassName: {{ .Values.priorityClassName | quote }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 900
        runAsGroup: 900
        fsGroup: 900
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # The skew counts only zones and machines that exist. With fewer than minDomains, each gets at most one pod.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.zones }}
          {{- if eq .Values.spread.zones "DoNotSchedule" }}
          minDomains: 3
          {{- end }}
          labelSelector:
            matchLabels: {{- include "walle.selector" . | nindent 14 }}
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.spread.machines }}
          {{- if eq .Values.spread.machines "DoNotSchedule" }}
          minDomains: 1000 # not replicas, whose change must restart no pod
          {{- end }}
          labelSelector:
            matchLabels: {{- include "walle.selector" . | nindent 14 }}
      {{- if $tls }}
      initContainers:
        # A node looks for files with its own name. Links follow the Secret when it is renewed; copies would not.
        - name: link-certificates
          {{- include "walle.container" . | nindent 10 }}
          command:
            - sh
            - -ec
            - |
              ln -sf /etc/walle/tls/ca.crt /etc/walle/certs/ca.crt
              ln -sf /etc/walle/tls/tls.crt /etc/walle/certs/node.$(POD_NAME).crt
              ln -sf /etc/walle/tls/tls.key /etc/walle/certs/node.$(POD_NAME).key
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
          volumeMounts:
            - {name: certs, mountPath: /etc/walle/certs}
      {{- end }}
      containers:
        - name: walle
          {{- include "walle.container" . | nindent 10 }}
          args:
            - start
            - --node=$(POD_NAME)
            - --advertise=$(POD_NAME).{{ include "walle.domain" . }}
            - --cluster={{ include "walle.founders" . }}
            - {{ ternary "--insecure" "--certs=/etc/walle/certs" .Values.insecure }}
            {{- if $password }}
            - --password-file=/etc/walle/password/password
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Kubernetes copies these labels from the machine to the pod. Without them, the node has no location.
            - name: WALLE_REGION
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/region']"}}
            - name: WALLE_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
          {{- with $archive.secretName }}
          envFrom:
            - secretRef: {name: {{ quote . }}}
          {{- end }}
          ports:
            - {name: sql, containerPort: 7432}
            - {name: peer, containerPort: 7433}
            - {name: metrics, containerPort: 7434}
          # A rollout and the disruption budget wait until a restarted node has caught up. A restart would not speed
          # that up, so it may take a day.
          startupProbe:
            httpGet: {path: "/readyz?caught_up", port: metrics, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 43200
          readinessProbe: # stalled disks fail it on all nodes at once, and the service would have no endpoint
            httpGet: {path: /readyz, port: metrics, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 10
          livenessProbe: # it does not depend on other nodes
            httpGet: {path: /healthz, port: metrics, scheme: {{ $scheme }}}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
            terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }} # a hung node does not answer preStop
          # With the policy Parallel, a rollout deletes a pod even while one with a lower number is down.
          lifecycle:
            preStop:
              httpGet: {path: "/prestop?timeout={{ $majorityWait }}s", port: metrics, scheme: {{ $scheme }}}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: data, mountPath: /var/lib/walle}
            - {name: tmp, mountPath: /tmp} # for commands such as walle load
            {{- if $tls }}
            - {name: tls, mountPath: /etc/walle/tls, readOnly: true}
            - {name: certs, mountPath: /etc/walle/certs, readOnly: true}
            {{- end }}
            {{- if $password }}
            - {name: password, mountPath: /etc/walle/password, readOnly: true}
            {{- end }}
            {{- if $archive.claimName }}
            - {name: archive, mountPath: /mnt/archive}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- with $archive.claimName }}
        - name: archive
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- if $tls }}
        - name: certs
          emptyDir: {}
        - name: tls
          secret: {secretName: {{ quote $tls }}, defaultMode: 288} # 0440
        {{- end }}
        {{- if $password }}
        - name: password
          secret: {secretName: {{ quote $password }}, defaultMode: 288}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
