package api

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
)

// knownHost defends against DNS rebinding: a web page whose name is pointed at this
// node is same-origin to the browser, and only its Host header gives it away.
func knownHost(o Options, next http.Handler) http.Handler {
	allowed := map[string]bool{"localhost": true, hostName(o.Listen): true}
	for _, name := range o.Cluster.HostNames() {
		allowed[hostName(name)] = true
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := hostName(r.Host)
		if _, err := netip.ParseAddr(host); err != nil && !allowed[host] && fromBrowser(r.Header) {
			fail(w, &Error{http.StatusForbidden, fmt.Sprintf("a browser may not reach this node as %.100q: use its IP address, or add the name to http.allowed_hosts", host)})
			return
		}
		next.ServeHTTP(w, r)
	})
}

func hostName(hostPort string) string {
	return strings.TrimSuffix(strings.ToLower((&url.URL{Host: hostPort}).Hostname()), ".")
}

// fromBrowser tells browsers from scripts. A same-origin GET over plain HTTP has
// neither Origin nor Sec-Fetch-Site, and some browsers let a page replace User-Agent,
// so Accept-Language counts too.
func fromBrowser(h http.Header) bool {
	has := func(name string) bool { return len(h[name]) > 0 }
	switch agent := h.Get("User-Agent"); {
	case has("Origin"), has("Sec-Fetch-Site"):
		return true
	case has("Accept-Language") && !has("Sec-Fetch-Mode"): // Node.js sends both; a page cannot set the second
		return true
	default: // PowerShell and uptime monitors borrow the browsers' prefix
		return strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/") && !strings.Contains(agent, "(compatible;")
	}
}
