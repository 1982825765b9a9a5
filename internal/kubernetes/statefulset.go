package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// MinPods is the smallest StatefulSet of a running cluster.
const MinPods = 3

// errOrphaned follows `kubectl delete statefulset --cascade=orphan`, after which the cluster goes on serving.
var errOrphaned = errors.New("it is deleted, but its pods stay")

// StatefulSet is what a pod needs to know of its StatefulSet. The zero value is one that ends with all its pods.
type StatefulSet struct {
	Replicas     int
	FirstOrdinal int
}

// StatefulSet reads one in the pod's namespace. Whatever is not a clear answer is an error.
func (c Client) StatefulSet(ctx context.Context, name string) (StatefulSet, error) {
	a, err := c.do(ctx, request{group: "/apis/apps/v1", resource: "statefulsets/" + name})
	switch {
	case err != nil:
		return StatefulSet{}, err
	case a.lacks(name):
		return StatefulSet{}, c.checkPodsEnd(ctx, name)
	case !a.is("StatefulSet") || a.Spec.Replicas == nil:
		return StatefulSet{}, a.unexpected()
	case c.isNamespaceEnding(ctx):
		return StatefulSet{}, nil
	case a.deleting() && slices.Contains(a.Metadata.Finalizers, "orphan"):
		return StatefulSet{}, errOrphaned
	case a.deleting():
		return StatefulSet{}, c.checkPodsEnd(ctx, name)
	}
	return StatefulSet{Replicas: *a.Spec.Replicas, FirstOrdinal: a.Spec.Ordinals.Start}, nil
}

// checkPodsEnd returns an error if a pod may outlive its deleted StatefulSet. It looks at those
// that every cluster has, since a Role must name them. Without that right, the deletion counts.
func (c Client) checkPodsEnd(ctx context.Context, statefulSet string) error {
	for ordinal := range MinPods {
		a, err := c.do(ctx, request{group: "/api/v1", resource: fmt.Sprintf("pods/%s-%d", statefulSet, ordinal)})
		switch {
		case err != nil:
			return err
		case a.is("Pod") && !a.deleting():
			return errOrphaned
		case a.status == http.StatusTooManyRequests || a.status >= http.StatusInternalServerError:
			return a.unexpected()
		}
	}
	return nil
}

// isNamespaceEnding is false in doubt. Kubernetes deletes a namespace's StatefulSets
// only after its pods have ended, and starts no pod there meanwhile.
func (c Client) isNamespaceEnding(ctx context.Context) bool {
	a, err := c.do(ctx, request{group: "/api/v1"})
	return err == nil && a.is("Namespace") && a.deleting()
}
