# Packages for Debian's and Red Hat's families. packaging/release sets the variables.
name: walle
arch: ${ARCH}
version: ${VERSION}
section: database
homepage: https://github.com/walle-log/walle
license: Apache-2.0
maintainer: The WALLE authors
description: |
  Replicated write-ahead log with leader election
  WALLE keeps streams of entries on several nodes. An application claims a stream, appends to it and reads it back, with any
  PostgreSQL client.
recommends:
  - postgresql-client
  - ca-certificates
rpm:
  buildhost: localhost
overrides:
  deb:
    depends: ["libc6 (>= ${GLIBC})"]
  rpm:
    depends: ["glibc >= ${GLIBC}"]
scripts:
  postinstall: packaging/postinstall.sh
  preremove: packaging/preremove.sh
contents:
  - {src: "${FILES}/walle", dst: /usr/bin/walle, expand: true, file_info: {mode: 0755}}
  - {src: "${FILES}/man", dst: /usr/share/man/man1, type: tree, expand: true}
  - {src: "${FILES}/completions/walle.bash", dst: /usr/share/bash-completion/completions/walle, expand: true}
  - {src: "${FILES}/completions/walle.zsh", dst: /usr/share/zsh/vendor-completions/_walle, expand: true, packager: deb}
  - {src: "${FILES}/completions/walle.zsh", dst: /usr/share/zsh/site-functions/_walle, expand: true, packager: rpm}
  - {src: "${FILES}/completions/walle.fish", dst: /usr/share/fish/vendor_completions.d/walle.fish, expand: true}
  - {src: "${FILES}/LICENSE", dst: /usr/share/doc/walle/copyright, expand: true}
  - {src: "${FILES}/THIRD_PARTY_NOTICES", dst: /usr/share/doc/walle/THIRD_PARTY_NOTICES, expand: true}
  - {src: "${FILES}/docs", dst: /usr/share/doc/walle/docs, type: tree, expand: true}
  - {src: deploy/prometheus/alerts.yml, dst: /usr/share/walle/prometheus/alerts.yml}
  - {src: deploy/grafana/walle.json, dst: /usr/share/walle/grafana/walle.json}
  - {src: packaging/walle.service, dst: /usr/lib/systemd/system/walle.service}
  - {src: packaging/walle@.service, dst: /usr/lib/systemd/system/walle@.service}
  - {src: packaging/walle-postgres@.service, dst: /usr/lib/systemd/system/walle-postgres@.service}
  - {src: packaging/walle-outbox@.service, dst: /usr/lib/systemd/system/walle-outbox@.service}
  - {src: packaging/walle-nodes.target, dst: /usr/lib/systemd/system/walle-nodes.target}
  - {src: packaging/sysusers.conf, dst: /usr/lib/sysusers.d/walle.conf}
  - {src: packaging/walle.env, dst: /etc/walle/walle.env, type: config|noreplace}
  - {dst: /etc/walle/nodes, type: dir, file_info: {mode: 0755}}
