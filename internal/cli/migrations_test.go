package cli

import (
	"regexp"
	"testing"
	"time"

	"shardkv/node/api"
)

func TestUnknownAgeOfMove(t *testing.T) {
	text := migrationsText([]api.Migration{{AgeUnknown: true, WaitsFor: "a leader"}}, time.Time{}, false)
	if !regexp.MustCompile(`\? +\? +a leader`).MatchString(text) {
		t.Error(text)
	}
}
