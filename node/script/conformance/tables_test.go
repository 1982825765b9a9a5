package conformance

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// tableWriter draws programs that build the table t in some way, and then change it.
type tableWriter struct {
	*rand.Rand
	span  int // of the integer keys
	nils  int // in ten values
	names int // the keys in ten that are no array indexes
}

func newTableWriter(seed uint64) tableWriter {
	r := rand.New(rand.NewPCG(seed, 1))
	return tableWriter{Rand: r, span: 4 << r.IntN(7), nils: r.IntN(7), names: []int{0, 1, 4, 9}[r.IntN(4)]}
}

func (w tableWriter) pick(texts ...string) string { return texts[w.IntN(len(texts))] }

func (w tableWriter) index() string { return fmt.Sprint(1 + w.IntN(w.span)) }

func (w tableWriter) key() string {
	i := w.index()
	if w.IntN(10) >= w.names {
		return i
	}
	return w.pick("'k"+i+"'", "'k"+i+"'", "('long'):rep(20)..'é"+i+"'", "-"+i, i+".1", i+"e10", w.pick("0", "true", "false", "cjson.null"))
}

func (w tableWriter) value() string {
	if w.IntN(10) < w.nils {
		return "nil"
	}
	return w.index()
}

func (w tableWriter) field() string { return "[" + w.key() + "]=" + w.value() }

func (w tableWriter) list(item func() string) string {
	items := make([]string, 1+w.IntN(min(w.span, 120)))
	for i := range items {
		items[i] = item()
	}
	return strings.Join(items, ",")
}

// origin returns an expression whose value is a new table.
func (w tableWriter) origin() string {
	mixed := w.list(func() string { return w.pick(w.value(), w.field()) })
	values := w.list(w.value)
	return w.pick("{}", "{}", "{"+values+"}", "{"+mixed+"}", "{"+w.list(w.field)+"}",
		"{select(1,"+values+")}", "{"+mixed+",select(1,"+values+")}", "{"+w.field()+",select(1,"+values+")}",
		"(function(...) return arg end)("+values+")",
		"cjson.decode('["+w.list(w.index)+"]')",
		"cjson.decode('{"+w.list(func() string { return `"k` + w.index() + `":1` })+"}')",
		"cmsgpack.unpack(struct.pack('>BH',220,select('#',"+values+"))..cmsgpack.pack("+values+"))",
		"redis.call('mget',"+w.list(w.index)+")",
		"redis.setresp(3) or redis.call('mget',"+w.list(w.index)+")",
		"redis.status_reply('x')",
		"setmetatable({},{__newindex=function(t,k,v) if v and v%3>0 then rawset(t,k,v) end end})")
}

// store returns a statement that does not depend on the length of t.
func (w tableWriter) store() string {
	if w.IntN(6) > 0 {
		return w.pick("t"+w.field(), "rawset(t,"+w.key()+","+w.value()+")")
	}
	bounds := w.pick("1,"+w.index(), w.index()+",1,-1", w.index()+","+w.index(), "1,"+w.index()+",2")
	return "for i=" + bounds + " do t[" + w.pick("i", "i", "'k'..i") + "]=" + w.pick(w.value(), "i%3>0 and i or nil") + " end"
}

// change returns any statement that writes to t.
func (w tableWriter) change() string {
	if w.IntN(4) > 0 {
		return w.store()
	}
	return w.pick("t[#t+1]="+w.value(), "t[#t]=nil", "table.insert(t,"+w.value()+")", "table.remove(t)",
		"table.insert(t,"+w.index()+","+w.value()+")", "table.remove(t,"+w.index()+")",
		"pcall(table.sort,t,function(a,b) return (a or 0)<(b or 0) end)")
}

// program calls the function see after each statement, and returns its results.
func (w tableWriter) program(see string, statement func() string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "local t=%s\nlocal function see() %s end\nlocal out={see()}\n", w.origin(), see)
	for range 1 + w.IntN(50) {
		b.WriteString(statement() + " out[#out+1]=see()\n")
	}
	return b.String() + "return out"
}

// Scripts store what they encode, and may compare or hash it later. Release 0.3.0 made these sums.
func TestOrderOfKeysIsUnchanged(t *testing.T) {
	for _, c := range []struct{ see, want string }{
		{"local keys={} for k in pairs(t) do keys[#keys+1]=tostring(k) end return table.concat(keys,' ')", "0cd63bdfe69a6f78"},
		{"local k=next(t) if k then t[k]=nil end return tostring(k)..tostring((next(t,k)))", "43d016669075f2f8"},
		{"local ok,text=pcall(cjson.encode,t) return ok and text", "c909c6f6dd96e9e3"},
		{"return cmsgpack.pack(t)", "f52fba684f8d0c72"},
	} {
		got := sumOfPrograms(t, func(seed uint64) any {
			w := newTableWriter(seed)
			return evaluate(t, w.program(c.see, w.store))
		})
		if got != c.want {
			t.Errorf("%s: the sum is %s, want %s", c.see, got, c.want)
		}
	}
}

func sumOfPrograms(t *testing.T, run func(seed uint64) any) string {
	sum := sha256.New()
	for seed := range uint64(1000) {
		reply := run(seed)
		if _, ok := reply.([]any); !ok {
			t.Fatalf("seed %d: %v", seed, reply)
		}
		fmt.Fprintln(sum, render(reply))
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

// lengthProgram reports what depends on the length of a table.
func lengthProgram(seed uint64) string {
	const see = `local ok,text=pcall(table.concat,t) return {#t,table.getn(t),select('#',unpack(t)),ok and #text or -1,#cmsgpack.pack(t)}`
	w := newTableWriter(seed)
	return w.program(see, w.change)
}

// lengthSum comes from Redis: see TestLengthsAgainstRedis.
const lengthSum = "e1f4ca9c44f04827"

func TestLengthsOfTablesWithHoles(t *testing.T) {
	got := sumOfPrograms(t, func(seed uint64) any { return evaluate(t, lengthProgram(seed)) })
	if got != lengthSum {
		t.Errorf("the sum is %s, want %s; TestLengthsAgainstRedis names the programs", got, lengthSum)
	}
}
