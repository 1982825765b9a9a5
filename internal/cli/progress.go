package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"shardkv/node/api"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

const (
	waitLineEvery = 5 * time.Second
	// changeQuiet lets a change that is quick, or stuck until a short timeout, print its outcome alone.
	changeQuiet = 30 * time.Second
)

// progress is a bar on a terminal and nothing elsewhere.
type progress struct {
	w   io.Writer
	bar *progressbar.ProgressBar
}

func newProgress(w io.Writer) *progress {
	if f, ok := w.(*os.File); !ok || !term.IsTerminal(int(f.Fd())) {
		return &progress{}
	}
	return &progress{w: w}
}

// end leaves the bar's line, once.
func (p *progress) end() {
	if p.bar != nil {
		_ = p.bar.Exit()
		fmt.Fprintln(p.w)
		p.bar = nil
	}
}

// waitProgress shows what --wait has left: a bar on a terminal while data is copied, and else a line now and then.
type waitProgress struct {
	*progress
	c        *command
	quietEnd time.Time // until then a line is printed only while data flows
	due      time.Time // of the next line
	last     string
	most     int64 // bytes that were ever left
}

func (c *command) newWaitProgress(quiet time.Duration) *waitProgress {
	return &waitProgress{progress: newProgress(c.stderr), c: c, quietEnd: c.now().Add(quiet)}
}

// show says what the cluster has left to copy, and what the command waits for.
func (p *waitProgress) show(st api.Status, pending string) {
	if p.w != nil && (st.PlanBytesLeft > 0 || p.bar != nil) {
		p.draw(st)
		return
	}
	line := oneLine(pending)
	if st.PlanBytesLeft > 0 {
		line = leftText(st) + "; " + line
	}
	now := p.c.now()
	quiet := now.Before(p.quietEnd) && st.PlanSecondsLeft == 0
	if quiet || line == p.last || now.Before(p.due) {
		return
	}
	fmt.Fprintln(p.c.stderr, line)
	p.last = line
	p.due = now.Add(waitLineEvery)
}

// draw stays below 100 %, since a full bar is not drawn again and the plan may still grow.
func (p *waitProgress) draw(st api.Status) {
	if p.bar == nil {
		p.bar = progressbar.NewOptions(100, progressbar.OptionSetWriter(p.w), progressbar.OptionSetWidth(20),
			progressbar.OptionSetPredictTime(false), progressbar.OptionSetRenderBlankState(true))
	}
	p.most = max(p.most, st.PlanBytesLeft)
	p.bar.Describe(leftText(st))
	_ = p.bar.Set64(99 * (p.most - st.PlanBytesLeft) / p.most) // Waiting does not depend on the bar.
}

// clear removes the bar, to make room for the outcome.
func (p *waitProgress) clear() {
	if p.bar != nil {
		_ = p.bar.Clear()
		p.bar = nil
	}
}

// leftText gives the bytes and the time that the whole plan has left.
func leftText(st api.Status) string {
	text := size(st.PlanBytesLeft) + " left to copy"
	if st.PlanSecondsLeft > 0 {
		text += ", about " + age(time.Duration(st.PlanSecondsLeft)*time.Second)
	}
	return text
}
