// Package metrics defines the Prometheus metrics of a node and its replicas.
// The client port and parts such as the coordinator, the memory budget and the planner
// bring their own. Names and labels are part of the public interface.
//
// It must not change what it observes.
package metrics
