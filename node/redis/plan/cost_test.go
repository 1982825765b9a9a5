package plan

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
)

// itemsOf reads commands separated by semicolons. EXEC and WATCHED stand for transactions.
func itemsOf(t *testing.T, lines string) (items []Item) {
	for line := range strings.SplitSeq(strings.TrimSuffix(lines, ";"), ";") {
		switch line {
		case "EXEC", "WATCHED":
			items = append(items, Item{Kind: Exec, Alone: line == "WATCHED"})
		case "PUBLISH":
			items = append(items, Item{Kind: Publish})
		default:
			data, err := kv.Parse(bytes.Fields([]byte(line)))
			if err != nil {
				t.Fatal(err)
			}
			items = append(items, Item{Data: &data})
		}
	}
	return items
}

func TestChainLength(t *testing.T) {
	times := strings.Repeat
	for lines, want := range map[string]string{
		times("SET a 1;GET a;SET b 1;", 20):             "60",
		times("LPUSH a 1;", 50):                         "50",
		times("MGET {t}a {t}b;", 50):                    "50",
		times("PUBLISH;", 50):                           "50",
		"SADD queues q;LPUSH q job":                     "2",
		"EXEC":                                          "1",
		"EXEC;EXEC":                                     "chain 2",
		"EXEC;EXEC;WATCHED":                             "chain 2, 1",
		"PUBLISH;EXEC;EXEC":                             "1, chain 2",
		times("LPUSH a 1;LPUSH b 1;", 10):               "chain 20",
		times("RPOP a;", 10):                            "chain 10",
		times("SET a 1;PUBLISH;", 10):                   "chain 20",
		times("MGET a b;", 10):                          "chain 10",
		times(times("HSET h f v;", 10)+"LPUSH a 1;", 2): "10, 11, 1",
		times("EXEC;", 100):                             "chain 64, chain 36",
		times("SET a 1;", 40) + "EXEC;EXEC;" + times("GET a;", 40): "40, chain 2, 40",
	} {
		var groups []string
		for items := itemsOf(t, lines); len(items) > 0; {
			f := Facts{Waiting: len(items), Item: func(i int) Item { return items[i] }}
			n, chained := f.chainLength(64)
			groups, items = append(groups, map[bool]string{true: "chain "}[chained]+strconv.Itoa(n)), items[n:]
		}
		if got := strings.Join(groups, ", "); got != want {
			t.Errorf("%.60s: %s, want %s", lines, got, want)
		}
	}
}
