// Package metrics defines a node's Prometheus metrics, except those of client
// commands. Names and labels are part of the public interface.
//
// It must not change what it observes.
package metrics
