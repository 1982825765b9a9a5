#!/usr/bin/env bash
# Usage: deploy/dist.sh DIR OS/ARCH...
# Builds a static binary for each platform, a .deb for each Linux, the Helm chart, and SHA256SUMS.
set -euo pipefail
umask 022
: "${2:?usage: deploy/dist.sh DIR OS/ARCH...}"
mkdir -p "$1"
out=$(cd "$1" && pwd)
shift
cd "$(dirname "$0")/.."

release=$(sed -n 's/^const release = "\(.*\)"$/\1/p' node/api/version.go)
commit=$(git rev-parse --short=12 HEAD)
[ -z "$(git status --porcelain)" ] || commit+=.dirty
# The commit's time makes packages of one release sort in order.
VERSION=$release+$(TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d%H%M%S).$commit
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
STAGE=$(mktemp -d)
trap 'rm -rf "$STAGE"' EXIT
export VERSION SOURCE_DATE_EPOCH STAGE CGO_ENABLED=0 MAINTAINER=${MAINTAINER:-shardkv}

nfpm=(nfpm)
hash nfpm 2>/dev/null || nfpm=(go run github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.43.0)
sha256=(sha256sum)
hash sha256sum 2>/dev/null || sha256=(shasum -a 256)

# build OS/ARCH: sets binary to the path of that platform's program.
# The tags leave out text/template, with which the linker must keep every exported method.
build() {
  binary=$STAGE/shardkv-${1/\//-}
  [ -e "$binary" ] || GOOS=${1%/*} GOARCH=${1#*/} go build -trimpath -buildvcs=false -tags urfave_cli_no_template,grpcnotrace \
    -ldflags "-s -w -X shardkv/node/api.buildCommit=$commit" -o "$binary" .
}

build "$(go env GOHOSTOS)/$(go env GOHOSTARCH)"
for shell in bash zsh fish; do
  "$binary" completion $shell >"$STAGE/completion.$shell"
done

mkdir "$STAGE/out"
for platform; do
  build "$platform"
  cp "$binary" "$STAGE/out"
  if [ "${platform%/*}" = linux ]; then
    ARCH=${platform#*/} "${nfpm[@]}" package -f deploy/deb/nfpm.yaml -p deb -t "$STAGE/out" >/dev/null
  fi
done

# This is what helm package makes.
cp -R deploy/helm/shardkv "$STAGE"
sed -E -e '/^#/d' -e "s/^(version|appVersion): .*/\1: $release/" deploy/helm/shardkv/Chart.yaml >"$STAGE/shardkv/Chart.yaml"
COPYFILE_DISABLE=1 tar -C "$STAGE" -czf "$STAGE/out/shardkv-$release.tgz" shardkv

rm -f "$out"/shardkv_*.deb "$out"/shardkv-{linux,darwin}-* "$out"/shardkv-*.tgz
(cd "$STAGE/out" && "${sha256[@]}" shardkv*) | tee "$out/SHA256SUMS"
mv "$STAGE"/out/* "$out"
