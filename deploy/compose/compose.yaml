# Three nodes on one machine, with Prometheus and Grafana: see docs/operations/compose.md.
# Nothing here is encrypted, so all ports are published on loopback only.
# If WALLE_PASSWORD_FILE names a file, the role walle gets the password in it, and Prometheus logs in with that.
name: walle

x-password: &password
  type: bind
  source: ${WALLE_PASSWORD_FILE:-/dev/null}
  target: /run/secrets/password
  read_only: true

x-node: &node
  image: ${WALLE_IMAGE:-walle}
  restart: unless-stopped
  read_only: true
  tmpfs: [/tmp] # for commands such as walle load
  cap_drop: [ALL]
  stop_grace_period: 30s # statements get 10 s to finish
  healthcheck:
    # /readyz needs no login. The image has no curl.
    test: [CMD, bash, -c, 'exec 3<>/dev/tcp/127.0.0.1/7434 && printf "GET /readyz HTTP/1.0\r\n\r\n" >&3 && grep "^HTTP/1.0 200" <&3']
    interval: 10s
    timeout: 15s
    retries: 6
    start_period: 1m

x-environment: &environment
  WALLE_CLUSTER: n1=n1:7433,n2=n2:7433,n3=n3:7433
  WALLE_INSECURE: "true"
  WALLE_PASSWORD_FILE: ${WALLE_PASSWORD_FILE:+/run/secrets/password}
  WALLE_CLOCK_HOLD: "0" # when a laptop wakes up, all clocks may jump: see docs/operations/clocks.md

services:
  # The published ports are those of "walle demo", so the walle commands need no --dsn.
  n1:
    <<: *node
    environment: {<<: *environment, WALLE_NODE: n1, WALLE_ADVERTISE_SQL: "127.0.0.1:7432"}
    ports: ["127.0.0.1:7432:7432"]
    volumes: ["n1:/var/lib/walle", *password]
  n2:
    <<: *node
    environment: {<<: *environment, WALLE_NODE: n2, WALLE_ADVERTISE_SQL: "127.0.0.1:7442"}
    ports: ["127.0.0.1:7442:7432"]
    volumes: ["n2:/var/lib/walle", *password]
  n3:
    <<: *node
    environment: {<<: *environment, WALLE_NODE: n3, WALLE_ADVERTISE_SQL: "127.0.0.1:7452"}
    ports: ["127.0.0.1:7452:7432"]
    volumes: ["n3:/var/lib/walle", *password]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
      - *password

  grafana:
    image: grafana/grafana:12.1.0
    restart: unless-stopped
    ports: ["127.0.0.1:3000:3000"]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true" # as a viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/walle.json
    volumes:
      - ./grafana-datasource.yml:/etc/grafana/provisioning/datasources/walle.yml:ro
      - ./grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/walle.yml:ro
      - ../grafana/walle.json:/etc/grafana/dashboards/walle.json:ro

volumes:
  n1:
  n2:
  n3:
  prometheus:
