#!/usr/bin/env bash
# Usage: deploy/helm/render.sh
# Prints the manifest for people without Helm. `make manifest` saves it as deploy/kubernetes.yaml.
set -euo pipefail
cd "$(dirname "$0")/shardkv"

echo '# A cluster of three pods, without TLS. It needs the secret "shardkv". See docs/containers.md.'
echo '# `make manifest` renders this file from deploy/helm/shardkv.'
# Blank lines differ between releases of Helm.
helm template shardkv . --values values-plain.yaml | sed -e '/^# Source: /d' -e '/^ *$/d' -e 's/"shardkv:latest"/shardkv # replace with the name that you pushed the image under/'
