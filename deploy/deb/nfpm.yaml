# deploy/dist.sh sets the variables.
name: shardkv
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: database
maintainer: ${MAINTAINER}
description: Sharded, linearizable key-value store that speaks the Redis protocol
depends: [passwd]
umask: 0o022
contents:
  - {src: "${STAGE}/shardkv-linux-${ARCH}", dst: /usr/bin/shardkv, expand: true}
  - {src: "${STAGE}/completion.bash", dst: /usr/share/bash-completion/completions/shardkv, expand: true}
  - {src: "${STAGE}/completion.zsh", dst: /usr/share/zsh/vendor-completions/_shardkv, expand: true}
  - {src: "${STAGE}/completion.fish", dst: /usr/share/fish/vendor_completions.d/shardkv.fish, expand: true}
  - {src: deploy/shardkv.service, dst: /usr/lib/systemd/system/shardkv.service, file_info: {mode: 0o644}}
  - {src: deploy/shardkv-backup.service, dst: /usr/lib/systemd/system/shardkv-backup.service, file_info: {mode: 0o644}}
  - {src: deploy/deb/shardkv.toml, dst: /etc/shardkv/shardkv.toml, type: config, file_info: {mode: 0o644}}
  - {src: deploy/deb/default, dst: /etc/default/shardkv, type: config, file_info: {mode: 0o600}}
  - {src: deploy/deb/default-backup, dst: /etc/default/shardkv-backup, type: config, file_info: {mode: 0o600}}
  - {src: config.example.toml, dst: /usr/share/doc/shardkv/config.example.toml}
  - {src: README.md, dst: /usr/share/doc/shardkv/README.md}
  - {src: CHANGELOG.md, dst: /usr/share/doc/shardkv/CHANGELOG.md}
  - {src: CONTRIBUTING.md, dst: /usr/share/doc/shardkv/CONTRIBUTING.md}
  - {src: docs, dst: /usr/share/doc/shardkv/docs}
  - {src: deploy/monitoring, dst: /usr/share/doc/shardkv/deploy/monitoring}
  - {src: deploy/clients, dst: /usr/share/doc/shardkv/deploy/clients}
  - {src: deploy/haproxy.cfg, dst: /usr/share/doc/shardkv/deploy/haproxy.cfg}
  - {src: deploy/compose.yaml, dst: /usr/share/doc/shardkv/deploy/compose.yaml}
  - {src: deploy/kubernetes.yaml, dst: /usr/share/doc/shardkv/deploy/kubernetes.yaml}
  - {src: deploy/kubernetes-update.sh, dst: /usr/share/doc/shardkv/deploy/kubernetes-update.sh}
  - {src: deploy/helm/shardkv, dst: /usr/share/doc/shardkv/deploy/helm/shardkv}
scripts:
  postinstall: deploy/deb/postinst
  preremove: deploy/deb/prerm
  postremove: deploy/deb/postrm
