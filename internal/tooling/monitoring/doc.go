// Package monitoring tests the files of deploy/monitoring and the figures of INFO on a real
// cluster. Its tests need the build tag monitoring, and prometheus, promtool and
// prometheus-redis-exporter in PATH.
package monitoring
