global:
  scrape_interval: 5s
  evaluation_interval: 5s

rule_files: [alerts.yml]

scrape_configs:
  - job_name: walle # the alert rules select this name
    basic_auth: {username: walle, password_file: /run/secrets/password} # empty while walle has no password
    static_configs:
      - targets: ["n1:7434", "n2:7434", "n3:7434"]
