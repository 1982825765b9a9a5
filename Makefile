FUZZTIME ?= 10s
SEEDS ?= 50x
PLATFORMS ?= linux/amd64 linux/arm64 darwin/arm64
DIST ?= dist
RTT ?= 0s
SHARDKV_APPS ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/shardkv/apps

help: ## print the targets
	@grep -E '^[a-z0-9-]+:.*##' Makefile | sed 's/:.*## /\t/'
build: ## the binary, ./shardkv
	go build -tags urfave_cli_no_template,grpcnotrace -o shardkv .
dist: ## binaries for PLATFORMS, Debian packages and checksums, in DIST
	deploy/dist.sh "$(DIST)" $(PLATFORMS)
manifest: ## deploy/kubernetes.yaml from the chart, and the chart's copy of the alerts; needs helm
	cp deploy/monitoring/alerts.yml deploy/helm/shardkv
	manifest=$$(deploy/helm/render.sh) && printf '%s\n' "$$manifest" >deploy/kubernetes.yaml
dev: ## a whole cluster in one process
	go run . dev
test: ## the tests that need only Go
	go test ./...
test-long: ## the same with every seed and size
	SHARDKV_TEST=long go test -count=1 -timeout 30m ./...
race: ## the packages that start goroutines, under the race detector
	go test -vet=off -race -short -timeout 25m -p $$(($$(getconf _NPROCESSORS_ONLN) + 1)) \
		./ctrler ./group/... ./internal/consensus/... ./internal/transport/... ./internal/backup/... \
		./internal/base/pins ./internal/rediscopy ./internal/base/workers ./membership ./migrate/driver ./node/... ./store/...
lint: ## gofmt, vet and staticcheck
	.ci/run gofmt vet staticcheck
lint-macos: ## vet for macOS
	GOOS=darwin go vet ./...
test-root: ## the tests that need a small file system or a real disk; needs root
	.ci/run tagged
test-redis: ## compare replies with Redis 7.2, Redis 8.8 and Valkey 9.1, from SHARDKV_REDIS_SERVER, SHARDKV_REDIS8_SERVER and SHARDKV_VALKEY_SERVER
	go test -vet=off -tags redis -run 'AgainstRedis|OnRedis' ./node/redis ./node/redis/command ./node ./node/script/conformance
	go test -vet=off -tags redis -count=1 -timeout 18m -skip 'TestTiny|TestMixedReleases' ./internal/tooling/differential
test-tiny: ## the same with tiny thresholds, through moves, backups and faults; SHARDKV_TINY_ROUNDS runs longer
	go test -tags redis -count=1 -timeout 12h -run TestTiny ./internal/tooling/differential
test-releases: ## replicas of this tree stay equal to those of the last release
	go test -tags redis -count=1 -timeout 1h -run TestMixedReleases ./internal/tooling/differential
test-pins: ## the newest cluster version and backup format are pinned, as a release needs
	go test -tags release -count=1 -run TestPinned .
test-import: ## import and export with Redis 7, Redis 8.8, Valkey 9 and Kvrocks, from SHARDKV_REDIS_SERVER, SHARDKV_REDIS8_SERVER, SHARDKV_VALKEY_SERVER, SHARDKV_KVROCKS or PATH
	go test -tags redis -count=1 ./internal/rediscopy
test-s3: ## back up to SeaweedFS, from SHARDKV_WEED or PATH
	go test -tags s3 -count=1 ./internal/backup/archive
test-dist: ## the .deb and go install each run a cluster; needs root
	go test -tags dist -count=1 -timeout 30m ./internal/tooling/dist
test-vm: ## the .deb under systemd, in a virtual machine that is killed ten times; needs root, debootstrap, qemu and ssh
	go test -tags vm -count=1 -timeout 1h ./internal/tooling/vm
test-containers: ## the container files on real Docker and Kubernetes; needs root on Debian 12, cgroup v1 and micromamba
	go test -tags kube -count=1 -timeout 100m ./internal/tooling/kube
test-monitoring: ## alerts, dashboard and INFO; needs prometheus and prometheus-redis-exporter
	go test -tags monitoring -count=1 ./internal/tooling/monitoring
test-browser: ## the web page in Chromium
	go test -C internal/tooling/browser -tags browser -count=1
# It runs on a copy, since node_modules holds Go files that ./... would match.
lint-web: ## eslint on all JavaScript, tsc on the web page and deploy/clients; needs npm
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && cp -R node/api/web/. "$$dir" && \
		mkdir "$$dir/testdata" && cp internal/tooling/apps/testdata/*js internal/tooling/bench/scale/*.js deploy/clients/*js "$$dir/testdata" && \
		cd "$$dir" && npm ci --prefer-offline --ignore-scripts --no-audit --no-fund --loglevel=error && npm run lint && \
		npx tsc --ignoreConfig --checkJs --allowJs --noEmit --strict --skipLibCheck --types node --target ES2025 --module NodeNext testdata/once.mjs
apps: ## install and run programs written for Redis; needs micromamba, npm and Maven
	internal/tooling/apps/install.sh "$(SHARDKV_APPS)"
	SHARDKV_APPS="$(SHARDKV_APPS)" go test -tags apps -count=1 -v -timeout 1h ./internal/tooling/apps
bench-apps: ## job queues and pipelines beside one Redis; RTT=1ms delays the nodes
	internal/tooling/apps/install.sh "$(SHARDKV_APPS)"
	SHARDKV_APPS="$(SHARDKV_APPS)" go test -tags apps -run '^$$' -bench 'Jobs|Bulk' -benchtime 2x ./internal/tooling/apps -rtt $(RTT)
	SHARDKV_APPS="$(SHARDKV_APPS)" go test -tags apps -run '^$$' -bench Pipeline -benchtime 20x ./internal/tooling/apps -rtt $(RTT)
	SHARDKV_APPS="$(SHARDKV_APPS)" go test -tags apps -run '^$$' -bench LongScripts -benchtime 3x ./internal/tooling/apps -rtt $(RTT)
	SHARDKV_APPS="$(SHARDKV_APPS)" go test -tags apps -run '^$$' -bench Listener -benchtime 4x ./internal/tooling/apps -rtt $(RTT)
	SHARDKV_APPS="$(SHARDKV_APPS)" go test -tags apps -run '^$$' -bench Cutover -benchtime 1x ./internal/tooling/apps -rtt $(RTT)
bench-scale: ## the capacity of 3 to 12 hosts, and its plot in docs; needs root, about two hours
	internal/tooling/apps/install.sh "$(SHARDKV_APPS)"
	go run ./internal/tooling/bench/scale -apps "$(SHARDKV_APPS)" -settle 90s -runs 3 -learn 60s -plot docs/scale.svg
test-costs: ## what an operation costs here and in the last release; COSTS has further flags
	internal/tooling/apps/install.sh "$(SHARDKV_APPS)"
	go run ./internal/tooling/bench/scale costs -apps "$(SHARDKV_APPS)" -settle 90s $(COSTS)
test-targets: ## the fixed limits on what commands over several groups cost; TARGETS has further flags
	internal/tooling/apps/install.sh "$(SHARDKV_APPS)"
	go run ./internal/tooling/bench/scale targets -apps "$(SHARDKV_APPS)" $(TARGETS)
e2e: ## real processes, and the upgrade from the last release; needs root
	go test -tags e2e -count=1 -parallel 3 -timeout 12h ./internal/tooling/e2e
chaos: ## every fault test and failpoint once; needs root
	go test -tags chaos -count=1 -timeout 3h ./internal/tooling/chaos/...
chaos-long: ## the fault tests with many rounds; needs root, takes hours
	SHARDKV_CHAOS=long go test -tags chaos -count=1 -timeout 12h ./internal/tooling/chaos
failpoints: ## every failpoint alone, and every pair or PAIRS trials of pairs; needs root, about an hour
	SHARDKV_CHAOS=long SHARDKV_CHAOS_ROUNDS=$(PAIRS) go test -tags chaos -count=1 -v -parallel 4 -timeout 4h -run TestFailpoints ./internal/tooling/chaos
fuzz: ## every fuzz test for FUZZTIME
	@status=0; \
	for target in $$(grep -ro --include='*_test.go' '^func Fuzz[^(]*' . | sed 's|/[^/]*:func |:|'); do \
		echo "== $$target"; \
		go test -run '^$$' -fuzz "^$${target#*:}\$$" -fuzztime $(FUZZTIME) "$${target%:*}" || status=1; \
	done; \
	exit $$status
sim: ## the simulators, with SEEDS worlds each; 50x is 50 times those of test-long
	SHARDKV_SIM_SEEDS=$(SEEDS) go test -count=1 -timeout 4h ./internal/tooling/sim/... ./ctrler/promise
mutants: ## plant bugs as patches, which the simulators must catch
	go test -tags mutants -count=1 -timeout 2h -run Patch ./internal/tooling/sim
bench: ## beside etcd, NATS and Redis Cluster; about an hour
	go run ./internal/tooling/bench -short
ci: ## what each change must pass; needs root
	.ci/run
release-check: ## what a release must pass after ci, or the suites in SUITES; needs root, 90 minutes
	.ci/release $(SUITES)
release-extras: ## the further suites that the changes since the last release need; needs root
	.ci/release --extras
long-checks: ## all other tests, or the slices in SLICE; needs root, up to 30 minutes a slice
	.ci/long $(SLICE)
long-slices: ## the names of those slices
	@.ci/long --list
.PHONY: help build dist manifest test-dist test-vm test-containers test-import test-s3 dev test test-long race lint lint-macos lint-web test-browser test-root test-redis test-tiny test-releases test-pins test-costs test-targets test-monitoring apps bench-apps bench-scale e2e chaos chaos-long failpoints fuzz sim mutants bench ci release-check release-extras long-checks long-slices
