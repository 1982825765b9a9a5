package kubernetes

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
)

// maxUpdates bounds the attempts to change a secret that others change too.
const maxUpdates = 5

// keepAnnotations stop Helm and Argo CD from deleting a secret that an earlier release had among its objects.
var keepAnnotations = map[string]string{
	"helm.sh/resource-policy":         "keep",
	"argocd.argoproj.io/sync-options": "Prune=false",
}

// Secret is the data of a secret, by key.
type Secret map[string][]byte

// UpdateSecret sets the keys that missing returns for a secret's data, and creates the secret if necessary.
// It calls missing again until that returns none, and then returns the data. It removes no key,
// and overwrites none that has changed since missing saw it.
func (c Client) UpdateSecret(ctx context.Context, name string, missing func(Secret) (Secret, error)) (Secret, error) {
	for range maxUpdates {
		old, err := c.do(ctx, request{group: "/api/v1", resource: "secrets/" + name})
		if err != nil {
			return nil, err
		}
		if !old.is("Secret") && !old.lacks(name) {
			return nil, old.unexpected()
		}
		data, err := missing(old.Data)
		if err != nil {
			return nil, err
		}
		annotations := map[string]string{}
		for key, value := range keepAnnotations {
			if old.Metadata.Annotations[key] == "" {
				annotations[key] = value
			}
		}
		if len(data) == 0 && len(annotations) == 0 {
			return old.Data, nil
		}
		if err := c.applySecret(ctx, name, old.Metadata.ResourceVersion, annotations, data); err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("something else has changed it %d times meanwhile: try again", maxUpdates)
}

// applySecret adds to a secret at a version, or to a new one if that is empty. After a conflict it changes nothing.
//
// Unlike a POST, a server-side apply lets a Role limit the right to create to one name. Each apply has a
// manager of its own, so it drops no field of an earlier one, and conflicts with one that got there first.
func (c Client) applySecret(ctx context.Context, name, version string, annotations map[string]string, data Secret) error {
	object, err := json.Marshal(map[string]any{
		"apiVersion": "v1",
		"kind":       "Secret",
		"metadata":   map[string]any{"name": name, "resourceVersion": version, "annotations": annotations},
		"data":       data,
	})
	if err != nil {
		return err
	}
	query := url.Values{"fieldManager": {"shardkv-" + rand.Text()}, "force": {strconv.FormatBool(version != "")}}
	a, err := c.do(ctx, request{group: "/api/v1", resource: "secrets/" + name, query: query, apply: object})
	if err != nil {
		return err
	}
	switch a.status {
	case http.StatusOK, http.StatusCreated, http.StatusConflict:
		return nil
	}
	return a.unexpected()
}
