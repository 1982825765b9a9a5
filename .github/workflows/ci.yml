name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *" # One slice of the long checks, in rotation.

permissions:
  contents: read

jobs:
  checks:
    runs-on: ubuntu-24.04
    timeout-minutes: 100
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests build the last release.
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          cache: false # The checks run as root, with root's caches.
      - uses: actions/setup-node@v6
        with:
          node-version: "26"
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: "25"
      - name: Install Maven 3.10
        working-directory: ${{ runner.temp }}
        run: |
          mvn --batch-mode --quiet dependency:copy -Dartifact=org.apache.maven:apache-maven:3.10.3:tar.gz:bin -DoutputDirectory=.
          tar -xzf apache-maven-3.10.3-bin.tar.gz
          echo "$PWD/apache-maven-3.10.3/bin" >>"$GITHUB_PATH"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - if: github.event_name != 'schedule'
        run: sudo env "PATH=$PATH" .ci/run
      - if: github.event_name == 'schedule'
        run: sudo env "PATH=$PATH" "XDG_CACHE_HOME=$RUNNER_TEMP" .ci/long --tonight
      - if: failure() && github.event_name == 'schedule'
        uses: actions/upload-artifact@v6
        with:
          name: long-checks
          path: |
            ${{ runner.temp }}/shardkv/logs
            **/testdata/fuzz

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.27"
          check-latest: true
      - run: go run golang.org/x/vuln/cmd/govulncheck@v1.11.0 ./...
