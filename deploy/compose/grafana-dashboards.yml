apiVersion: 1
providers:
  - name: walle
    type: file
    options:
      path: /etc/grafana/dashboards
