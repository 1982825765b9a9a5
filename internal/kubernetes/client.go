package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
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
	"time"

	"shardkv/internal/transport/certs"
)

const (
	requestTimeout = 5 * time.Second
	maxAnswer      = 4 << 20 // bytes
	// clockSkew is how far the API server's clock may be ahead of the pod's.
	clockSkew = 5 * time.Minute
)

// ErrRefused means that the API refuses a token that has not expired, as after the deletion of its service account.
var ErrRefused = errors.New("the pod's service account is refused")

// errExpired must not count as a deletion: the kubelet renews no token of a pod that is stopping.
var errExpired = errors.New("the pod's token has expired")

// Client calls the API with a pod's service account. It reads the files again for each request.
type Client struct {
	Account string // the folder with token, ca.crt and namespace
}

// request names a resource in the pod's namespace, or without one the namespace itself.
type request struct {
	group    string // such as /api/v1
	resource string // such as pods/NAME
	query    url.Values
	apply    []byte // an object for a server-side apply; without it, the request is a GET
}

// answer has the fields that matter of any object, or of a failure.
type answer struct {
	status int // of HTTP

	Kind     string
	Metadata struct {
		ResourceVersion   string
		DeletionTimestamp string
		Finalizers        []string
		Annotations       map[string]string
	}
	Spec struct {
		Replicas *int
		Ordinals struct{ Start int }
	}
	Data Secret

	Reason  string
	Message string
	Details *struct{ Name string }
}

func (a answer) is(kind string) bool { return a.status == http.StatusOK && a.Kind == kind }

func (a answer) deleting() bool { return a.Metadata.DeletionTimestamp != "" }

// lacks says whether the object of that name does not exist. A proxy, or a server that lacks
// the whole path, also answers 404.
func (a answer) lacks(name string) bool {
	return a.status == http.StatusNotFound && a.Reason == "NotFound" && (a.Details == nil || a.Details.Name == name)
}

func (a answer) unexpected() error {
	return fmt.Errorf("the Kubernetes API answers %d: %.300q", a.status, cmp.Or(a.Message, http.StatusText(a.status)))
}

// do sends a request. A refusal of the token is an error, and every other status is an answer.
func (c Client) do(ctx context.Context, r request) (answer, error) {
	host := os.Getenv("KUBERNETES_SERVICE_HOST")
	port := os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return answer{}, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: run this in a pod")
	}
	roots, rootsErr := certs.ReadPool(filepath.Join(c.Account, "ca.crt"))
	token, tokenErr := c.read("token")
	namespace, namespaceErr := c.read("namespace")
	if err := cmp.Or(rootsErr, tokenErr, namespaceErr); err != nil {
		return answer{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	u := url.URL{
		Scheme: "https", Host: net.JoinHostPort(host, port),
		Path: path.Join(r.group, "namespaces", namespace, r.resource), RawQuery: r.query.Encode(),
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), bytes.NewReader(r.apply))
	if err != nil {
		return answer{}, err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	if r.apply != nil {
		req.Method = http.MethodPatch
		req.Header.Set("Content-Type", "application/apply-patch+yaml")
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	resp, err := transport.RoundTrip(req) // Unlike a client, this follows no redirect.
	if err != nil {
		return answer{}, err
	}
	defer resp.Body.Close()
	var a answer
	if json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&a) != nil {
		a = answer{Message: "the answer is no object of Kubernetes"}
	}
	a.status = resp.StatusCode
	switch {
	case a.status != http.StatusUnauthorized || a.Reason != "Unauthorized":
		return a, nil
	case expired(token):
		return answer{}, errExpired
	}
	return answer{}, ErrRefused
}

func (c Client) read(file string) (string, error) {
	text, err := os.ReadFile(filepath.Join(c.Account, file))
	return strings.TrimSpace(string(text)), err
}

// expired says whether a token is a JWT whose time may have passed.
func expired(token string) bool {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return false
	}
	var claims struct{ Exp int64 }
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return false
	}
	return claims.Exp != 0 && time.Until(time.Unix(claims.Exp, 0)) < clockSkew
}
