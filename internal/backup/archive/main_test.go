package archive

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
)

// TestMain keeps every HTTP client of the package on loopback. So a wrong default cannot
// send a test to Amazon, or to the metadata service of the host that runs it.
func TestMain(m *testing.M) {
	confine(http.DefaultTransport.(*http.Transport))
	newTransport := minio.DefaultTransport
	minio.DefaultTransport = func(secure bool) (*http.Transport, error) {
		transport, err := newTransport(secure)
		if err == nil {
			confine(transport)
		}
		return transport, err
	}
	m.Run()
}

func confine(transport *http.Transport) {
	transport.Proxy = nil
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		host, port, _ := net.SplitHostPort(addr)
		if host != "127.0.0.1" && !strings.HasSuffix("."+host, ".localhost") {
			panic("a test tried to connect to " + addr) // The library would drop some errors.
		}
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort("127.0.0.1", port))
	}
}
