package conformance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"shardkv/internal/kv"
	"shardkv/node/script"
)

// echo is a host without keys, on which every command but GET and MGET is ECHO.
type echo struct{}

func (echo) Call(args [][]byte) (kv.Reply, error) {
	switch string(args[0]) {
	case "get":
		return kv.Reply{Kind: kv.Nil}, nil
	case "mget":
		return kv.Reply{Kind: kv.Array, Items: slices.Repeat([]kv.Reply{{Kind: kv.Nil}}, len(args)-1)}, nil
	}
	return kv.BulkReply(args[1]), nil
}

func (echo) Allows([][]byte) (allowed, known bool) { return true, true }

// evaluate returns a script's reply as go-redis would: a string, an int64, a list, an error or nil.
func evaluate(t *testing.T, source string) any {
	s, err := new(script.Cache).Compile([]byte(source))
	if err != nil {
		return err
	}
	reply, err := s.Run(t.Context(), script.Input{Host: echo{}, Timeout: time.Minute})
	if err != nil {
		return fmt.Sprint("aborted: ", err)
	}
	return plain(reply)
}

func plain(r kv.Reply) any {
	switch r.Kind {
	case kv.Nil:
		return nil
	case kv.Int:
		return r.Int
	case kv.Error:
		return fmt.Errorf("%s", r.Data)
	case kv.Array:
		items := []any{}
		for _, item := range r.Items {
			items = append(items, plain(item))
		}
		return items
	}
	return string(r.Data)
}

// render hides the wording of errors.
func render(reply any) string {
	switch v := reply.(type) {
	case error:
		return "error"
	case string:
		return fmt.Sprintf("%q", v)
	case []any:
		var items []string
		for _, item := range v {
			items = append(items, render(item))
		}
		return "[" + strings.Join(items, " ") + "]"
	}
	return fmt.Sprint(reply)
}

// replay runs each line of a case as a script.
func replay(t *testing.T, run func(source string) any) {
	for _, file := range []string{"language", "library"} {
		datadriven.RunTest(t, "testdata/"+file+".txt", func(_ *testing.T, d *datadriven.TestData) (out string) {
			for source := range strings.Lines(d.Input) {
				out += render(run(source)) + "\n"
			}
			return out
		})
	}
}

func TestScripts(t *testing.T) {
	replay(t, func(source string) any { return evaluate(t, source) })
}

// Programs that stop at their first error would compare little.
func TestMostGeneratedProgramsRunToTheirEnd(t *testing.T) {
	const programs = 200
	g, prelude, failed := readGrammar(t), readFile(t, "testdata/prelude.lua"), 0
	for seed := range uint64(programs) {
		if _, ok := evaluate(t, prelude+g.program(seed)).([]any); !ok {
			t.Log(seed, evaluate(t, prelude+g.program(seed)))
			failed++
		}
	}
	if failed > programs/10 {
		t.Errorf("%d of %d programs failed", failed, programs)
	}
}
