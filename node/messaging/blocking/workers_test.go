package blocking

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
)

const tenQueues = "q0 q1 q2 q3 q4 q5 q6 q7 q8 q9"

func TestWorkersOfManyQueuesPopTogether(t *testing.T) {
	for wait, add := range map[string]string{
		"BRPOP %s 0": "LPUSH %s x", "BLMPOP 0 10 %s LEFT": "LPUSH %s x", "BZPOPMIN %s 0": "ZADD %s 1 x", "BZMPOP 0 10 %s MAX": "ZADD %s 1 x",
	} {
		simulate(t, func(w *world) {
			for i := range 60 {
				w.block(nodes[i%3], fmt.Sprintf(wait, tenQueues))
			}
			w.change(func() { w.commit = 100 * time.Millisecond })
			for q := range strings.FieldsSeq(tenQueues) {
				w.do(fmt.Sprintf(add, q))
			}
			<-time.After(time.Minute)
			if most, reads := w.count(&w.mostPopping), w.count(&w.wideReads); most != 10 || reads != 1 {
				t.Errorf("%s: %d pops at once, after %d reads of all queues", wait, most, reads)
			}
		})
	}
}

func TestBurstWakesClientsByTheirCount(t *testing.T) {
	const grouped = "XREADGROUP GROUP g c %s BLOCK 0 STREAMS s >"
	for wait, want := range map[string]int{
		fmt.Sprintf(grouped, "COUNT 1"): 80, fmt.Sprintf(grouped, "COUNT 4"): 20, fmt.Sprintf(grouped, ""): 1, "BLMPOP 0 1 q LEFT COUNT 4": 20,
	} {
		for _, history := range []string{"XLEN s", "XADD s 1 f v"} { // after which the header does not tell the lag
			simulate(t, func(w *world) {
				w.do(history)
				w.do(strings.Replace(history, "1", "2", 1))
				w.do("XGROUP CREATE s g $ MKSTREAM")
				w.do("XGROUP CREATECONSUMER s g c")
				for i := range 100 {
					w.block(nodes[i%3], wait)
				}
				for range 80 {
					w.do("XADD s * f v")
					w.do("RPUSH q v")
				}
				w.expectLogged(want)
				if most := w.count(&w.mostPopping); most != want {
					t.Errorf("%s: %d pops at once, want %d", wait, most, want)
				}
			})
		}
	}
}

func TestTimeoutsShareOneReadOfTheirQueues(t *testing.T) {
	simulate(t, func(w *world) {
		w.block("a", "BLPOP p q 0")
		var clients []client
		for range 10 {
			clients = append(clients, w.block("b", "BLPOP p q 1"), w.block("b", "BLPOP q p 1"))
		}
		for _, c := range clients {
			w.expect(c, time.Second, "")
		}
		w.expectLogged(0)
		if reads := w.count(&w.wideReads); reads != 2 {
			t.Errorf("%d reads of both queues", reads)
		}
	})
}

func TestQueueingBehindOthersHidesNoReply(t *testing.T) {
	simulate(t, func(w *world) {
		w.block("a", "BLPOP p q 0")
		w.expect(w.block("b", "BLPOP p q r 1"), 2*time.Second, "")
		w.do("RPUSH r x")
		w.change(func() { w.stale = true })
		w.expect(w.block("b", "BLPOP p q r 1"), 2*time.Second, "x")
		w.change(func() { w.stale = false })
		w.do("SET q text")
		w.expect(w.block("b", "BLPOP p q 0"), prompt, kv.TextWrongType)

		w.do("XGROUP CREATE s g $ MKSTREAM")
		w.do("XGROUP CREATE t g $ MKSTREAM")
		w.block("a", "XREADGROUP GROUP g first BLOCK 0 STREAMS s t > >")
		w.block("a", "XREADGROUP GROUP g second BLOCK 0 STREAMS s t > >")
		if n := len(w.do("XINFO CONSUMERS t g").Items); n != 2 {
			t.Errorf("%d consumers", n)
		}
		w.expect(w.block("b", "XREADGROUP GROUP g first BLOCK 0 STREAMS s t > 0"), prompt, "")
	})
}

// After each change of the data, a probe must answer exactly those polls that take nothing.
func TestProbesAnswerLikeTheirCommands(t *testing.T) {
	changes := []string{
		"DEL k", "SET d text", "SET k text", "DEL k d", "RPUSH k x", "DEL k", "ZADD k 1 x", "DEL k", "SADD k x", "DEL k",
		"XGROUP CREATE k g 0 MKSTREAM", "XGROUP CREATE d g 0 MKSTREAM", "XADD d 1 f v", "XADD k 1 f v", "XREADGROUP GROUP g c STREAMS k >", "XDEL k 1", "XACK k g 1",
	}
	for _, poll := range []string{
		"LPOP k", "RPOP k 2", "LMOVE k d LEFT LEFT", "RPOPLPUSH k d", "LMPOP 2 d k LEFT", "ZPOPMIN k", "ZPOPMAX k 2", "ZMPOP 1 k MIN", "SPOP k", "SPOP k 2",
		"XREADGROUP GROUP g c STREAMS k >", "XREADGROUP GROUP g c STREAMS k 0", "XREADGROUP GROUP g c STREAMS k 1", "XREADGROUP GROUP g c STREAMS k $",
		"XREADGROUP GROUP g c STREAMS k d 0 >", "XAUTOCLAIM k g c 0 0", "XAUTOCLAIM k g c 5000 0 JUSTID",
	} {
		simulate(t, func(w *world) {
			cmd := w.parse(poll)
			for _, change := range changes {
				w.do(change)
				w.do("XGROUP CREATECONSUMER k g c")
				w.do("XGROUP CREATECONSUMER d g c")
				got, found := Probe([]kv.Command{cmd}, w.attempt)
				want := w.exec(cmd)
				if nothing := found == condition.Nothing; nothing != condition.TookNothing(cmd, want) || nothing && fmt.Sprint(got[0]) != fmt.Sprint(want) {
					t.Errorf("%s after %s: the probe says %v, the command %v", poll, change, got, want)
				}
			}
		})
	}
}

func TestIdleConsumersAreLoggedRarely(t *testing.T) {
	for option, want := range map[string]int{"NOACK": 2, "COUNT 1": 15} {
		simulate(t, func(w *world) {
			w.do("XADD s 1 f v")
			w.do("XGROUP CREATE s g 0")
			for range 90 { // a quarter of an hour
				<-w.block("b", "XREADGROUP GROUP g c "+option+" BLOCK 10100 STREAMS s >").reply
			}
			w.expectLogged(want)
		})
	}
}
