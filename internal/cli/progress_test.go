package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/node/api"
)

func TestWaitPrintsWhatIsLeft(t *testing.T) {
	var out strings.Builder
	var now time.Time
	c := &command{stderr: &out, now: func() time.Time { return now }}
	p := c.newWaitProgress(changeQuiet)
	for second := range int64(60) {
		left := max(10-second, 0)
		p.show(api.Status{PlanBytesLeft: left << 20, PlanSecondsLeft: left}, "1 shard on the move")
		now = now.Add(time.Second)
	}
	const want = `10 MiB left to copy, about 10s; 1 shard on the move
5.0 MiB left to copy, about 5s; 1 shard on the move
1 shard on the move
`
	if out.String() != want {
		t.Errorf("got:\n%swant:\n%s", &out, want)
	}
}

func TestStatusSaysHowFullAndHowLong(t *testing.T) {
	text := statusText(api.Status{
		Members:       []api.Member{{Node: "a", Alive: true, DiskUsed: 3 << 30, DiskFree: 1 << 30}, {Node: "b", ReplaceIn: 250}},
		Migrations:    []api.Migration{{Bytes: 95, BytesTotal: 100, BytesPerSecond: 5}},
		Plan:          []adminapi.Step{{Kind: "shards"}},
		PlanBytesLeft: 5 << 30, PlanSecondsLeft: 90,
	}, time.Now())
	for _, want := range []string{
		`^all is well.*, 5.0 GiB left to copy, about 1m30s$`,
		`^a +up .* 3.0 GiB +1.0 GiB$`,
		`^b +DOWN, replaced in 4m10s .* \? +\?$`,
		`^total +1 shard +95 B +100 B +5 B/s$`,
	} {
		if !regexp.MustCompile("(?m)" + want).MatchString(text) {
			t.Errorf("no line matches %s:\n%s", want, text)
		}
	}
}
