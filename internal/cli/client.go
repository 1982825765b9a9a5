package cli

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	ucli "github.com/urfave/cli/v3"
)

const (
	httpPort    = "7382"
	defaultAddr = "127.0.0.1:" + httpPort
	hintAddr    = "--addr or SHARDKV_ADDR names the http address of any node"

	dialTimeout   = 2 * time.Second
	answerTimeout = 5 * time.Second // a node bounds its answers more tightly, unless told otherwise
	maxAnswer     = 256 << 20
)

// client speaks to one node's API.
type client struct {
	credentials
	scheme  string // http or https
	addr    string
	http    *http.Client
	atFloor *atomic.Bool // see checkFloor; the copies for other nodes share it
}

// globalFlags returns the client for --addr, and whether -o asks for JSON.
func globalFlags(ctx context.Context, cmd *ucli.Command) (cl *client, raw bool, err error) {
	if raw, err = asJSON(cmd); err == nil {
		cl, err = newClient(ctx, cmd)
	}
	return cl, raw, err
}

// addrSetting takes the address from --addr, else from the environment, which --config outranks.
func addrSetting(cmd *ucli.Command) (from, addr string) {
	if env := os.Getenv("SHARDKV_ADDR"); env != "" && !cmd.IsSet("addr") && !cmd.IsSet("config") {
		return "SHARDKV_ADDR", env
	}
	return "--addr", cmd.String("addr")
}

// newClient returns the client for the first address whose node answers. If none does, it
// returns the first, since some commands need no node and the others explain the failure.
func newClient(ctx context.Context, cmd *ucli.Command) (*client, error) {
	clients, err := newClients(cmd)
	if err != nil {
		return nil, err
	}
	if len(clients) > 1 {
		for _, cl := range clients {
			if _, err := cl.get(ctx, "/healthz", nil, dialTimeout, new([]byte)); err == nil {
				return cl, nil
			}
		}
	}
	return clients[0], nil
}

// newClients accepts several addresses, separated by commas.
func newClients(cmd *ucli.Command) (clients []*client, err error) {
	file, err := findNodeFile(cmd)
	if err != nil {
		return nil, err
	}
	from, addrs := addrSetting(cmd)
	connect := clientFromFlags
	if file != nil {
		connect = file.clientAt
		if !cmd.IsSet("addr") {
			from, addrs = file.path, file.Advertise.HTTP
		}
	}
	for addr := range strings.SplitSeq(addrs, ",") {
		cl, err := connect(cmd, from, strings.TrimSpace(addr))
		if err != nil {
			return nil, err
		}
		clients = append(clients, cl)
		if cl.scheme != clients[0].scheme {
			return nil, usagef("%s %s: want https for all addresses or for none", from, clip(addrs))
		}
	}
	return clients, nil
}

func clientFromFlags(cmd *ucli.Command, from, addr string) (*client, error) {
	creds, err := readCredentials(caSetting(cmd))
	if err != nil {
		return nil, err
	}
	return newClientAt(creds, from, addr)
}

func newClientAt(creds credentials, from, addr string) (*client, error) {
	scheme, hostPort := creds.cutScheme(addr)
	dialled, err := dialable(hostPort)
	if err != nil {
		return nil, usagef("%s %s: want %v", from, clip(addr), err)
	}
	return &client{
		credentials: creds, scheme: scheme, addr: dialled, atFloor: new(atomic.Bool),
		http: &http.Client{
			Transport:     &http.Transport{DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext, DialTLSContext: creds.dialHTTPS},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}, nil
}

const wantAddr = "HOST[:PORT], the http address of any node"

// dialable returns the address with a host and a port; an error says what is wanted instead.
func dialable(addr string) (string, error) {
	if addr != "" && strings.Trim(addr, "0123456789") == "" { // a port without a host
		return "", errors.New(wantAddr)
	}
	// An IPv6 address that ends in the usual port has more likely lost its brackets.
	if _, err := netip.ParseAddr(addr); err == nil && !strings.HasSuffix(addr, ":"+httpPort) {
		return net.JoinHostPort(addr, httpPort), nil
	}
	if strings.HasSuffix(addr, "]") || addr != "" && !strings.Contains(addr, ":") {
		addr += ":" + httpPort
	}
	host, digits, err := net.SplitHostPort(addr)
	if err != nil || strings.ContainsAny(host, "/@?# \t\n") {
		return "", errors.New(wantAddr)
	}
	if port, err := strconv.ParseUint(digits, 10, 16); err != nil || port == 0 {
		return "", errors.New("a port from 1 to 65535")
	}
	if host == "" {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, digits), nil
}

// refusal is an error that a node answered with.
type refusal struct {
	status int
	text   string
}

func (e *refusal) Error() string { return e.text }

// errLost means that a request was sent and no answer came: it may have worked.
var errLost = errors.New("the connection was lost before the answer")

var errNoNode = errors.New("connection refused, no node runs there")

// silence means that a request was sent and no answer came in time: it may work
// yet.
type silence struct {
	addr   string
	within time.Duration
}

func (e *silence) Error() string {
	return fmt.Sprintf("%s did not answer within %v; try another node with --addr", e.addr, e.within)
}

// get reads path into v and returns the JSON as it came.
func (c *client) get(ctx context.Context, path string, query url.Values, within time.Duration, v any) ([]byte, error) {
	return c.do(ctx, http.MethodGet, path, query, nil, within, v)
}

// do sends body and reads the answer into v, as JSON unless they are a []byte and a *[]byte.
// An *io.SectionReader is sent as it is too, from its start.
func (c *client) do(ctx context.Context, method, path string, query url.Values, body any, within time.Duration, v any) ([]byte, error) {
	return c.withPassword(func(password string) ([]byte, error) {
		return c.send(ctx, password, method, path, query, body, within, v)
	})
}

func (c *client) send(ctx context.Context, password, method, path string, query url.Values, body any, within time.Duration, v any) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	u := url.URL{Scheme: c.scheme, Host: c.addr, Path: path, RawQuery: query.Encode()}
	var r io.Reader
	contentType := "application/json"
	section, isSection := body.(*io.SectionReader)
	if isSection {
		r, contentType = io.NewSectionReader(section, 0, section.Size()), "application/octet-stream"
	} else if b, raw := body.([]byte); raw {
		r, contentType = bytes.NewReader(b), "application/octet-stream"
	} else if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return nil, err
		}
		r = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, u.String(), r)
	if err != nil {
		return nil, usagef("%s: want %s", clip(c.addr), wantAddr)
	}
	if body != nil {
		req.Header.Set("Content-Type", contentType)
	}
	if isSection {
		req.ContentLength = section.Size()
	}
	c.authorize(req, password)
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.unreachable(err, within)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if err != nil {
		return nil, c.unreachable(err, within)
	}
	if len(answer) > maxAnswer {
		return nil, fmt.Errorf("the answer of %s is larger than %s", c.addr, size(maxAnswer))
	}
	return answer, c.read(resp, answer, v)
}

func (c *client) read(resp *http.Response, answer []byte, v any) error {
	foreign := fmt.Errorf("%s does not answer like a shardkv node (%s); %s", c.addr, resp.Status, hintAddr)
	if resp.StatusCode == http.StatusOK {
		if b, raw := v.(*[]byte); raw {
			*b = answer
		} else if json.Unmarshal(answer, v) != nil {
			return foreign
		}
		return nil
	}
	if bytes.HasPrefix(answer, []byte("Client sent an HTTP request to an HTTPS server")) { // from net/http
		return fmt.Errorf("%s speaks TLS: %s", c.addr, hintCA)
	}
	var e struct {
		Error string `json:"error"`
	}
	if json.Unmarshal(answer, &e) != nil || e.Error == "" {
		return foreign
	}
	if resp.StatusCode == http.StatusUnauthorized && c.loginFile != "" && c.password == "" {
		e.Error = fmt.Sprintf("%s has no admin whose password is in clear text: give it with --config, and set SHARDKV_USER and SHARDKV_PASSWORD but not SHARDKV_ADDR", c.loginFile)
	}
	return &refusal{resp.StatusCode, e.Error}
}

// unreachable says why there is no answer, and what to do.
func (c *client) unreachable(err error, within time.Duration) error {
	foreign := errors.Is(err, http.ErrSchemeMismatch) || errors.As(err, new(x509.UnknownAuthorityError))
	if foreign && c.loginFile != "" { // Unlike errPlainPort, this keeps redisPort from trying plain text.
		return fmt.Errorf("%s shows no TLS certificate of the cluster in %s, so it gets no login: "+
			"restart the node if it was started before that file was installed; for another cluster, give --addr without --config", c.addr, c.loginFile)
	}
	if why := explainTLS(err, c.addr); why != nil {
		return why
	}
	var op *net.OpError
	switch {
	case errors.Is(err, context.Canceled):
		return errors.New("interrupted")
	case errors.As(err, &op) && op.Op == "dial":
		why := errors.New(op.Err.Error())
		if errors.Is(err, syscall.ECONNREFUSED) {
			why = errNoNode
		}
		return fmt.Errorf("%s cannot be reached: %w; %s", c.addr, why, hintAddr)
	case errors.Is(err, context.DeadlineExceeded):
		return &silence{c.addr, within}
	case strings.Contains(err.Error(), "malformed HTTP"):
		return fmt.Errorf("%s does not speak HTTP; %s", c.addr, hintAddr)
	default:
		return fmt.Errorf("%s: %w; try again, or another node with --addr", c.addr, errLost)
	}
}

// show fetches path into v and prints it: the JSON as it came, or what text
// makes of it.
func show[T any](c *command, ctx context.Context, cmd *ucli.Command, path string, query url.Values, text func(T) string, v *T) error {
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	body, err := cl.get(ctx, path, query, answerTimeout, v)
	if err != nil {
		return err
	}
	if raw {
		return c.print(string(body))
	}
	return c.print(text(*v))
}

// orderTimeout bounds the wait for the answer to an order that a node carries out at once.
const orderTimeout = 20 * time.Second

// post sends an order and prints its answer. text also returns the warnings in that.
func post[T any](c *command, ctx context.Context, cmd *ucli.Command, path string, request any, within time.Duration, text func(T) (string, []string)) error {
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	var answer T
	body, err := cl.do(ctx, http.MethodPost, path, nil, request, within, &answer)
	if err != nil {
		return err
	}
	result, warnings := text(answer)
	if c.warn(warnings); raw {
		result = string(body)
	}
	return c.print(result)
}

// print writes a result; one that cannot be written is a failure.
func (c *command) print(s string) error {
	if _, err := io.WriteString(c.stdout, s); err != nil {
		return fmt.Errorf("the result cannot be written: %w", err)
	}
	return nil
}

// printJSON writes a result that the CLI itself made.
func (c *command) printJSON(v any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return err
	}
	return c.print(b.String())
}
