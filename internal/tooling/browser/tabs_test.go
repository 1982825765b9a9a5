//go:build browser

package browser

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"shardkv/internal/tooling/harness"
)

// tabShots checks a tab on a wide screen and on a phone.
func (p page) tabShots(name string) {
	p.t.Helper()
	p.await(`document.querySelectorAll("main img, main [aria-busy=true]").length`, "^0$")
	p.shot(name)
	p.do(chromedp.EmulateViewport(390, 800))
	p.shot(name + "-narrow")
	p.do(chromedp.EmulateViewport(1280, 800))
}

func (p page) openTab(name string) { p.click(fmt.Sprintf(`#tabs [href="#%s"]`, name)) }

// TestTabs looks for a culprit whose keys and values look like markup.
func TestTabs(t *testing.T) {
	c := startCluster(t)
	ctx, client := t.Context(), startLoad(t, c.Nodes[1])
	markup := regexp.QuoteMeta(markupKey)
	must(t, client.FlushAll(ctx).Err())
	pipe := client.Pipeline()
	for i := range 120 {
		pipe.RPush(ctx, markupKey+"list", fmt.Sprint(markupKey, i, strings.Repeat(" job", i*3)))
	}
	pipe.HSet(ctx, "demo:hash\xff", "name", markupKey, "bytes\xfe", "\x00\xff", strings.Repeat("long", 100), "\u202eturned")
	pipe.Set(ctx, "demo:string", strings.Repeat("0123456789", 500), 0)
	pipe.SAdd(ctx, "demo:set", markupKey)
	pipe.Do(ctx, "ZADD", "demo:zset", 1.5, markupKey)
	pipe.Do(ctx, "XADD", "demo:stream", "1-1", markupKey, "value", "second", 2)
	pipe.MSet(ctx, "app:flags", "on", `App\Models\User`, "model", "a[1]", "element", "a1", "other", "star*", "star")
	_, err := pipe.Exec(ctx)
	must(t, err)
	must(t, client.Eval(ctx, "for i = 1, 20000000 do end return 1", nil, markupKey).Err())

	p := open(t, "http://"+c.Nodes[0].HTTP+"/#events")
	p.signIn("", password)
	p.see("event-list", `flush\s+host-b\s+user default at \S+ sends FLUSHALL`)
	p.await(`[...document.querySelectorAll("#latency .mark")].map(m => m.title)`, "FLUSHALL")
	p.tabShots("events")

	p.openTab("slowlog")
	p.see("slow-list", "(?i)eval .*"+markup)
	p.tabShots("slowlog")
	p.openTab("clients")
	p.see("client-list", `127\.0\.0\.1:\d+\s+[1-9]\d*\s`)
	p.tabShots("clients")

	p.openTab("space")
	p.see("space-list", "(?s)demo:.*"+markup+`list\s+list`)
	p.tabShots("space")
	p.click(`#space-list [data-key="0"]`)
	p.see("value", `(?s)Length\s+120.*Page 1.*`+markup+"49 ")
	p.click("#value [data-next]")
	p.see("value", `(?s)Page 2.*`+markup+"50 ")
	p.click("#value [data-previous]")
	p.see("value", "Page 1")
	p.tabShots("list")

	for key, want := range map[string]string{
		"string": "01234567", "set": markup, "zset": markup + `\s+1.5`, "stream": `1-1\s+` + markup + " value",
		"hash": `bytes\\xfe\s+\\x00\\xff`,
	} {
		p.enter("pattern", "demo:"+key+"*\r")
		p.see("found", `1 key found among all \d+\s+demo:`+key)
		p.click(`#found [data-key="0"]`)
		p.see("value", `(?s)Type\s+`+key+".*"+want)
		p.tabShots(key)
	}
	p.enter("pattern", "absent\r")
	p.see("value", `There is no key "absent"`)
	checkNamesLikePatterns(p)
	checkOldSpace(p)
	p.openTab("cluster")
	p.await(`document.getElementById("map").width > 100`, "true")

	checkSignOut(p, c.Nodes[0])
	p.signIn("app", "app")
	p.see("totals", "Hosts up")
	checkRefusals(p)
	p.openTab("space")
	p.see("space-list", `in 1 key\s`)
	p.openTab("events")
	p.see("event-list", "takes an admin")
	if text := p.eval("document.body.textContent"); strings.Contains(text, "FLUSHALL") || strings.Contains(text, "demo:") {
		t.Errorf("a user sees what it may not read: %s", text)
	}
}

func checkNamesLikePatterns(p page) {
	for _, c := range []struct{ name, value, found string }{
		{`App\Models\User`, "model", "^1 key found"},
		{"a[1]", "element", `^2 keys found.*\s+a\[1\]\s+a1\s*$`},
		{"star*", "star", "^1 key found"},
	} {
		p.enter("pattern", c.name+"\r")
		p.see("value", "(?s)^"+regexp.QuoteMeta(c.name)+`.*0\s+`+c.value)
		p.see("found", c.found)
	}
	p.tabShots("name")
}

// checkOldSpace opens the tab again, seconds after it has measured.
func checkOldSpace(p page) {
	p.openTab("space")
	const measured = `document.querySelector("#space-list .summary .note").textContent`
	p.await(measured, `^measured .*\d:\d\d:\d\d`)
	before := p.eval(measured)
	p.await(fmt.Sprintf(`"measured " + new Date().toLocaleString() !== %q`, before), "true")
	p.click("#refresh-space")
	p.await(fmt.Sprintf("%s !== %q", measured, before), "true")
}

// checkSignOut signs out while a value is open and the node hangs.
func checkSignOut(p page, n *harness.Node) {
	p.openTab("keys")
	p.enter("pattern", "demo:string\r")
	p.see("value", "01234567")
	must(p.t, n.Pause())
	// This is one expression, since the browser evaluates none while it waits for the reload.
	left := p.eval(`(document.getElementById("sign-out").click(), document.getElementById("main").checkVisibility() + document.body.textContent)`)
	must(p.t, n.Resume())
	if !strings.HasPrefix(left, "false") || strings.Contains(left, "01234567") || strings.Contains(left, "demo:") || strings.Contains(left, markupKey) {
		p.t.Errorf("after signing out, the page still has: %s", left)
	}
}

func checkRefusals(p page) {
	p.openTab("keys")
	p.enter("pattern", "secret\r")
	p.see("value", `^No permissions to access a key: sign in as another user\.$`)
	p.tabShots("forbidden")
	p.openTab("cluster")
	p.enter("key", "\r")
	p.see("location", `^Enter the name of a key\.$`)
	p.eval(`document.getElementById("key").value = "x".repeat(33_000)`)
	p.click("#locate button")
	p.see("location", `^A key of 33000 bytes: enter one of 1 to \d+ bytes\.$`)
}
