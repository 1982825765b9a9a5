#!/usr/bin/env bash
# Usage: install.sh DIR
# Installs the programs that the tests run into DIR and prints their versions.
# Sidekiq, HAProxy, PHP, ccache and gcc are Debian packages, so they are installed on the system.
set -euo pipefail
sources=$(cd "$(dirname "$0")/testdata" && pwd)
mkdir -p "${1:?usage: install.sh DIR}"
cd "$1"

fail() {
  echo "$1" >&2
  exit 1
}

# use_suite NAME: adds to options so that apt uses another suite of Debian, with its lists in this folder.
use_suite() {
  mirror=$(apt-get indextargets --format "\$(REPO_URI)" "Label: Debian" | sed -n 1p)
  [ -n "$mirror" ] || fail "apt knows no Debian mirror; run: sudo apt-get update"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror $1 main" >sources.list
  options+=(-o "Dir::Etc::SourceList=$PWD/sources.list" -o Dir::Etc::SourceParts=-)
  options+=(-o "Dir::State::Lists=$PWD/lists" -o "Dir::Cache=$PWD")
  apt-get "${options[@]}" update
}

if ! hash sidekiq haproxy php ccache gcc 2>/dev/null; then
  [ "$(id -u)" = 0 ] || fail "Sidekiq, HAProxy, PHP, ccache or gcc is missing; run: sudo apt-get install ruby-sidekiq haproxy php-cli ccache gcc"
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends ruby-sidekiq haproxy php-cli ccache gcc >/dev/null
fi

# Debian 12 lacks redis-client and has only Predis 1, so both then come from Debian 13 at the same
# mirror. They have no compiled code and are only unpacked, which leaves the system as it is.
if [ ! -d debian ]; then
  rm -rf download
  mkdir -p download/lists/partial
  (
    cd download
    options=(-qq)
    if ! apt-cache show ruby-redis-client 2>/dev/null | grep '^Version:' >/dev/null; then
      use_suite trixie
    fi
    apt-get "${options[@]}" download php-predis ruby-redis-client
    for package in *.deb; do
      dpkg-deb --extract "$package" files
      dpkg-deb --show "$package" >>files/versions.txt
    done
  )
  mv download/files debian
  rm -rf download
fi

# Only Debian unstable has the current Sidekiq and Laravel. They are unpacked with all that they
# depend on, and testdata/unstable.sh runs them.
if [ ! -d unstable ]; then
  rm -rf download
  mkdir -p download/{lists,archives}/partial
  (
    cd download
    options=(-qq -o Dir::State::Status=/dev/null -o Debug::NoLocking=true)
    use_suite sid
    apt-get "${options[@]}" install --download-only --no-install-recommends ruby-sidekiq php-cli php-redis php-laravel-framework
    for package in archives/*.deb; do
      dpkg-deb --extract "$package" files
      dpkg-deb --show "$package" >>files/versions.txt
    done
    ln -s php.default files/usr/bin/php
    printf 'extension=%s\n' ctype iconv igbinary mbstring posix redis tokenizer >files/php.ini
  )
  mv download/files unstable
  rm -rf download
fi

# Each list is copied after its installation, so an interrupted one is repeated.
if ! cmp -s "$sources/conda.txt" installed-conda.txt; then
  hash micromamba 2>/dev/null || fail "micromamba is missing; install it and add it to PATH"
  micromamba create -y -p "$PWD/conda" -c conda-forge -f "$sources/conda.txt"
  cp "$sources/conda.txt" installed-conda.txt
fi

# The list includes the dependencies.
if ! cmp -s "$sources/pip.txt" conda/installed-pip.txt; then
  conda/bin/python -m pip install --quiet --root-user-action=ignore --no-deps --requirement "$sources/pip.txt"
  cp "$sources/pip.txt" conda/installed-pip.txt
fi

if ! diff -r "$sources/java" java/installed >/dev/null 2>&1; then
  hash mvn javac 2>/dev/null || fail "mvn or javac is missing; install Maven 3.10 and JDK 25"
  rm -rf java
  cp -R "$sources/java" java
  mvn --batch-mode --quiet --file java/pom.xml compile dependency:copy-dependencies
  cp -R "$sources/java" java/installed
fi

if ! cmp -s "$sources/package-lock.json" installed-npm.json; then
  hash npm 2>/dev/null || fail "npm is missing; install Node.js 26"
  cp "$sources/package.json" "$sources/package-lock.json" .
  npm ci --ignore-scripts --no-audit --no-fund
  cp package-lock.json installed-npm.json
fi

go build -C "$sources/redsync" -o "$PWD/conda/bin/redsync"
go build -C "$sources/rueidis" -o "$PWD/conda/bin/rueidis"
go build -C "$sources/once_client" -o "$PWD/conda/bin/once_client"

tr '=' ' ' <installed-conda.txt
tr '\t' ' ' <debian/versions.txt
grep -E '^(ruby-sidekiq|php-redis|php-laravel-framework)\s' unstable/versions.txt | tr '\t' ' '
tr -s '=' ' ' <conda/installed-pip.txt
basename -s .jar java/target/dependency/{spring-boot,spring-session-core,lettuce-core,jedis,redisson,vertx-redis-client}-[0-9]*
sidekiq --version
node -e 'for (const entry of Object.entries(require("./package.json").dependencies)) console.log(...entry)'
go -C "$sources/redsync" list -m github.com/go-redsync/redsync/v4
go -C "$sources/rueidis" list -m github.com/redis/rueidis
