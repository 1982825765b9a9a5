package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"

	"shardkv/internal/transport/certs"
)

// statefulSet is what a pod needs to know of its StatefulSet. The zero value is one that is gone.
type statefulSet struct {
	replicas     int
	firstOrdinal int
}

// errNoAccount is what a pod is told once its service account has been deleted.
var errNoAccount = errors.New("the pod's service account is refused")

// kubeObject has the fields that matter of a StatefulSet, a Namespace or a failure.
type kubeObject struct {
	Kind, Reason string
	Metadata     struct{ DeletionTimestamp string }
	Spec         struct {
		Replicas *int
		Ordinals struct{ Start int }
	}
}

// getStatefulSet asks the Kubernetes API, with the service account in a folder. Whatever is not
// a clear answer is an error.
func getStatefulSet(ctx context.Context, account, name string) (statefulSet, error) {
	status, object, err := getKubeObject(ctx, account, "/apis/apps/v1", "statefulsets/"+name)
	switch {
	case err != nil:
		return statefulSet{}, err
	case status == http.StatusNotFound && object.Reason == "NotFound":
		return statefulSet{}, nil
	case status == http.StatusUnauthorized:
		return statefulSet{}, errNoAccount
	case status != http.StatusOK || object.Kind != "StatefulSet" || object.Spec.Replicas == nil:
		return statefulSet{}, fmt.Errorf("the answer (%d %s) is no StatefulSet", status, http.StatusText(status))
	case object.Metadata.DeletionTimestamp != "" || isNamespaceEnding(ctx, account):
		return statefulSet{}, nil
	}
	return statefulSet{replicas: *object.Spec.Replicas, firstOrdinal: object.Spec.Ordinals.Start}, nil
}

// isNamespaceEnding is false in doubt. Kubernetes deletes a namespace's StatefulSets
// only after its pods have ended, and starts no pod there meanwhile.
func isNamespaceEnding(ctx context.Context, account string) bool {
	_, object, err := getKubeObject(ctx, account, "/api/v1", "")
	return err == nil && object.Kind == "Namespace" && object.Metadata.DeletionTimestamp != ""
}

// getKubeObject reads a resource in the pod's namespace, or without one the namespace itself.
func getKubeObject(ctx context.Context, account, group, resource string) (status int, object kubeObject, err error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return 0, object, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	roots, rootsErr := certs.ReadPool(filepath.Join(account, "ca.crt"))
	token, tokenErr := os.ReadFile(filepath.Join(account, "token"))
	namespace, namespaceErr := os.ReadFile(filepath.Join(account, "namespace"))
	if err := cmp.Or(rootsErr, tokenErr, namespaceErr); err != nil {
		return 0, object, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	u := url.URL{Scheme: "https", Host: net.JoinHostPort(host, port)}
	u.Path = path.Join(group, "namespaces", strings.TrimSpace(string(namespace)), resource)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return 0, object, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req) // Unlike a client, this follows no redirect.
	if err != nil {
		return 0, object, err
	}
	defer resp.Body.Close()
	const maxObject = 4 << 20
	if json.NewDecoder(io.LimitReader(resp.Body, maxObject)).Decode(&object) != nil {
		return 0, object, fmt.Errorf("the answer (%s) is no object of Kubernetes", resp.Status)
	}
	return resp.StatusCode, object, nil
}
