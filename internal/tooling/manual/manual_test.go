package manual

import (
	"reflect"
	"strings"
	"testing"
)

// If a mark reaches too far, examples go untested and nobody notices.
func TestMarksEnd(t *testing.T) {
	page := strings.ReplaceAll(`# One
<!-- run by TestOne -->
~sh
a
~
1. A step:
   ~sh
   # no heading
   ~
<!-- not run: stray -->

~toml
~
<!-- not run in this section: reason -->
~js
~
~go
~
## Two
~redis
~
`, "~", "```")
	want := []Example{
		{Page: "p", Heading: "One", Line: 3, Language: "sh", Text: "a\n", RunBy: "TestOne"},
		{Page: "p", Heading: "One", Line: 7, Language: "sh", Text: "# no heading\n"},
		{Page: "p", Heading: "One", Line: 12, Language: "toml"},
		{Page: "p", Heading: "One", Line: 15, Language: "js", NotRun: "reason"},
		{Page: "p", Heading: "One", Line: 17, Language: "go", NotRun: "reason"},
		{Page: "p", Heading: "Two", Line: 20, Language: "redis"},
	}
	if got := parse("p", page); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %#v\nwant %#v", got, want)
	}
}
