# Each target is one plain command that can be typed as well.
help: ## print the targets
	@grep -E '^[a-z0-9-]+:.*##' Makefile | sed 's/:.*## /\t/'
build: ## the binary, ./shardkv
	go build -o shardkv .
dev: ## a whole cluster in one process
	go run . dev
test: ## the tests
	go test ./...
e2e: ## tests with real processes
	go test -tags e2e -count=1 ./internal/tooling/e2e
chaos: ## faults on real processes in network namespaces, the long form
	SHARDKV_CHAOS=long go test -tags chaos -count=1 -timeout 12h ./internal/tooling/chaos
failpoints: ## every failpoint alone and every pair of them, about an hour
	SHARDKV_CHAOS=long go test -tags chaos -count=1 -v -parallel 4 -timeout 4h -run TestFailpoints ./internal/tooling/chaos
bench: ## beside etcd, NATS and Redis Cluster; about an hour
	go run ./internal/tooling/bench -short
sim: ## the simulators, 100,000 seeds
	SHARDKV_SIM_SEEDS=100000 go test -count=1 -timeout 4h ./internal/tooling/sim ./ctrler/promise
ci: ## everything that must pass
	.ci/run
.PHONY: help build dev test e2e chaos failpoints bench sim ci
