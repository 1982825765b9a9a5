// Package kubernetes makes the few calls to the Kubernetes API that the chart's pods need: a stopping
// node reads its StatefulSet, and a Job fills the secrets. It works only inside a pod.
//
// Only a clear answer counts as a deletion, since a node that believes in one stops without a permit.
// It uses plain HTTP requests, because the official client has many dependencies.
package kubernetes
