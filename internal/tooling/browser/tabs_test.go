//go:build browser

package browser

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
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
	pipe.Set(ctx, "app:flags", "on", 0)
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
	p.see("value", `there is no key "absent"`)
	p.openTab("cluster")
	p.await(`document.getElementById("map").width > 100`, "true")

	p.click("#sign-out")
	p.signIn("app", "app")
	p.see("totals", "Hosts up")
	p.openTab("space")
	p.see("space-list", `in 1 key\s`)
	p.openTab("events")
	p.see("event-list", "takes an admin")
	if text := p.eval("document.body.textContent"); strings.Contains(text, "FLUSHALL") || strings.Contains(text, "demo:") {
		t.Errorf("a user sees what it may not read: %s", text)
	}
}
