//go:build browser

package browser

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"shardkv/internal/tooling/harness"
)

const bound = time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// page is one tab. An exception or a violation of the content security policy fails its test.
type page struct {
	t   *testing.T
	ctx context.Context
}

func open(t *testing.T, url string) page {
	ctx, stop := context.WithTimeout(context.Background(), 5*bound)
	ctx, cancel := chromedp.NewContext(ctx, chromedp.WithAllocatorOptions(
		chromedp.DisableGPU, chromedp.StartTimeout(bound), chromedp.Flag("disable-component-update", true), chromedp.Flag("disable-quic", true),
		chromedp.Flag("host-resolver-rules", "MAP * ~NOTFOUND, EXCLUDE "+hostOf(t, url)),
	))
	messages, done := chromedp.Console(ctx), make(chan struct{})
	t.Cleanup(func() { cancel(); stop(); <-done })
	go func() {
		defer close(done)
		for m, err := range messages {
			if err != nil {
				return
			}
			if m.IsException() || m.Type == "error" && m.Source != "network" {
				t.Errorf("console: %v", m)
			}
		}
	}()
	p := page{t, ctx}
	p.do(chromedp.EmulateViewport(1280, 800), chromedp.Navigate(url))
	return p
}

func hostOf(t *testing.T, address string) string {
	u, err := url.Parse(address)
	must(t, err)
	return u.Hostname()
}

func (p page) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	must(p.t, chromedp.Do(p.ctx, steps...))
}

// eval returns the value of an expression as a string.
func (p page) eval(expression string) string {
	p.t.Helper()
	s, err := chromedp.Run(p.ctx, chromedp.Evaluate[string]("String("+expression+")"))
	must(p.t, err)
	return s
}

// await waits until the value of an expression matches a pattern.
func (p page) await(expression, pattern string) {
	p.t.Helper()
	want := regexp.MustCompile(pattern)
	must(p.t, harness.Await(bound, func(context.Context) error {
		got, err := chromedp.Run(p.ctx, chromedp.Evaluate[string]("String("+expression+")"))
		if err == nil && !want.MatchString(got) {
			err = fmt.Errorf("%s is %.1000q, want %s", expression, got, pattern)
		}
		return err
	}))
}

// see waits until an element's text matches a pattern. A hidden one has none.
func (p page) see(id, pattern string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(e => e?.checkVisibility() ? e.innerText : "")(document.getElementById(%q))`, id), pattern)
}

func (p page) click(selector string) { p.do(chromedp.Click(chromedp.CSS(selector))) }

// enter replaces the text of a field by typing.
func (p page) enter(id, text string) {
	p.eval(fmt.Sprintf(`document.getElementById(%q).value = ""`, id))
	p.do(chromedp.SendKeys(chromedp.CSS("#"+id), text))
}

func (p page) signIn(user, password string) {
	p.see("sign-in", "Password")
	p.enter("user", user)
	p.enter("password", password+"\r")
}

// prefer sets the system's theme, and waits for the page to follow.
func (p page) prefer(theme string) {
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: theme}},
	})
	must(p.t, err)
	p.await("document.documentElement.dataset.theme", theme)
}

// shot checks that the page fits its window, and saves a screenshot if SHARDKV_SHOTS is set.
func (p page) shot(name string) {
	p.t.Helper()
	p.await("document.documentElement.scrollWidth <= innerWidth", "true")
	if dir := os.Getenv("SHARDKV_SHOTS"); dir != "" {
		p.eval("scrollTo(0, 0)")
		png, err := chromedp.Run(p.ctx, chromedp.FullScreenshot(100))
		must(p.t, err)
		must(p.t, os.WriteFile(filepath.Join(dir, name+".png"), png, 0o644))
	}
}

// shots is shot in light, in dark with the map by load, and on a phone.
func (p page) shots(name string) {
	p.t.Helper()
	p.shot(name)
	p.prefer("dark")
	p.click("label:has([value=load])")
	p.see("legend", "operations/s")
	p.shot(name + "-dark")
	p.prefer("light")
	p.do(chromedp.EmulateViewport(390, 800))
	p.click("label:has([value=group])")
	p.shot(name + "-narrow")
	p.do(chromedp.EmulateViewport(1280, 800))
}

func TestScreenshot(t *testing.T) {
	url := os.Getenv("SHARDKV_PAGE")
	if url == "" {
		t.Skip("SHARDKV_PAGE names no running node")
	}
	p := open(t, url)
	if password := os.Getenv("SHARDKV_PASSWORD"); password != "" {
		p.signIn(os.Getenv("SHARDKV_USER"), password)
	}
	p.see("totals", "Hosts up")
	p.shots("page")
}
