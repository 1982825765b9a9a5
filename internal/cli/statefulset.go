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

// getStatefulSet asks the Kubernetes API, with the service account in a folder. Whatever is not
// a clear answer is an error.
func getStatefulSet(ctx context.Context, account, name string) (statefulSet, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return statefulSet{}, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	roots, rootsErr := certs.ReadPool(filepath.Join(account, "ca.crt"))
	token, tokenErr := os.ReadFile(filepath.Join(account, "token"))
	namespace, namespaceErr := os.ReadFile(filepath.Join(account, "namespace"))
	if err := cmp.Or(rootsErr, tokenErr, namespaceErr); err != nil {
		return statefulSet{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	u := url.URL{Scheme: "https", Host: net.JoinHostPort(host, port)}
	u.Path = path.Join("/apis/apps/v1/namespaces", strings.TrimSpace(string(namespace)), "statefulsets", name)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return statefulSet{}, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req) // Unlike a client, this follows no redirect.
	if err != nil {
		return statefulSet{}, err
	}
	defer resp.Body.Close()
	return readStatefulSet(resp)
}

func readStatefulSet(resp *http.Response) (statefulSet, error) {
	const maxObject = 4 << 20
	var object struct {
		Kind, Reason string
		Metadata     struct{ DeletionTimestamp string }
		Spec         struct {
			Replicas *int
			Ordinals struct{ Start int }
		}
	}
	err := json.NewDecoder(io.LimitReader(resp.Body, maxObject)).Decode(&object)
	switch {
	case err == nil && resp.StatusCode == http.StatusNotFound && object.Reason == "NotFound":
		return statefulSet{}, nil
	case err != nil || resp.StatusCode != http.StatusOK || object.Kind != "StatefulSet" || object.Spec.Replicas == nil:
		return statefulSet{}, fmt.Errorf("the answer (%s) is no StatefulSet", resp.Status)
	case object.Metadata.DeletionTimestamp != "":
		return statefulSet{}, nil
	}
	return statefulSet{replicas: *object.Spec.Replicas, firstOrdinal: object.Spec.Ordinals.Start}, nil
}
