package conformance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A grammar has the alternatives of each rule. testdata/language.grammar explains the notation.
type grammar map[string][]alternative

type alternative struct {
	needs  string // a flag of the context
	leaf   bool   // it may be chosen at any depth
	tokens []string
}

var (
	lineSyntax  = regexp.MustCompile(`^\t(?:(\d+)x )?(\. )?(?:\?(\w+) )?(.*)$`)
	tokenSyntax = regexp.MustCompile(`\$(?:\d|[{}+_]|[a-zA-Z]+(?::[a-zA-Z]+)?)| |[^$ ]+|\$`)
)

func readGrammar(t *testing.T) grammar {
	g, rule := grammar{}, ""
	for _, file := range []string{"language", "library"} {
		for line := range strings.SplitSeq(readFile(t, "testdata/"+file+".grammar"), "\n") {
			if m := lineSyntax.FindStringSubmatch(line); m != nil {
				weight, _ := strconv.Atoi(m[1])
				for text := range strings.SplitSeq(m[4], " | ") {
					a := alternative{m[3], m[2] != "", tokenSyntax.FindAllString(text, -1)}
					g[rule] = append(g[rule], slices.Repeat([]alternative{a}, max(weight, 1))...)
				}
			} else if line != "" && line[0] != '#' {
				rule = line
			}
		}
	}
	return g
}

func readFile(t *testing.T, name string) string {
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

type variable struct{ name, kind string }

// context is what a scope knows. Its flags say what may be written in it, such as break.
type context struct {
	variables []variable
	flags     []string
}

type generator struct {
	*rand.Rand
	grammar
	context
	outer []context
	depth int
	size  int // rules expanded so far
	out   strings.Builder
}

const (
	maxDepth = 11
	maxSize  = 160 // of each top-level statement
)

// names are few, so that they shadow each other. Lua 5.1 does not reserve goto.
var names = strings.Fields("a b c d e f g h i j k goto continue _ _x9 Z type2")

// program returns the program of a seed, without the prelude.
func (g grammar) program(seed uint64) string {
	gen := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), grammar: g}
	for _, kind := range strings.Fields("num str bool any list map obj fn vf") {
		gen.variables = append(gen.variables, variable{kind + "0", kind})
	}
	gen.flags = []string{"dots"}
	for range 3 + gen.IntN(8) {
		gen.size = 0
		gen.expand("top")
		gen.out.WriteString(";\n")
	}
	gen.size = 0
	gen.expand("end")
	return gen.out.String()
}

func (g *generator) choose(rule string) alternative {
	all := g.grammar[rule]
	if all == nil {
		panic("no rule " + rule)
	}
	onlyLeaves := (g.depth > maxDepth || g.size > maxSize) && slices.ContainsFunc(all, func(a alternative) bool { return a.leaf })
	for {
		if a := all[g.IntN(len(all))]; (a.leaf || !onlyLeaves) && (a.needs == "" || slices.Contains(g.flags, a.needs)) {
			return a
		}
	}
}

func (g *generator) expand(rule string) {
	g.depth++
	g.size++
	var declared, pending []variable
	for _, token := range g.choose(rule).tokens {
		name, arg, _ := strings.Cut(token[1:], ":")
		switch {
		case token == " ":
			g.space()
		case token[0] != '$' || token == "$":
			g.out.WriteString(token)
		case name[0]-'0' <= 9:
			g.out.WriteString(declared[name[0]-'1'].name)
		case name == "new":
			v := g.newVariable(arg)
			declared, pending = append(declared, v), append(pending, v)
		case name == "+":
			g.variables, pending = append(slices.Clip(g.variables), pending...), nil
		default:
			g.directive(name, arg)
		}
	}
	g.depth--
}

func (g *generator) newVariable(kind string) variable {
	v := variable{names[g.IntN(len(names))], kind}
	if kind == "hidden" {
		v.name = fmt.Sprint("h", g.out.Len())
	}
	g.out.WriteString(v.name)
	return v
}

func (g *generator) directive(name, arg string) {
	switch name {
	case "{":
		g.outer = append(g.outer, g.context)
	case "}":
		g.context, g.outer = g.outer[len(g.outer)-1], g.outer[:len(g.outer)-1]
	case "function":
		g.flags = []string{arg}
	case "flag":
		g.flags = append(slices.Clip(g.flags), arg)
	case "var":
		g.out.WriteString(g.visible(arg))
	case "digits":
		g.out.WriteString(fmt.Sprintf("%020d", g.Uint64())[19-g.IntN(1+g.IntN(19)):])
	case "byte":
		fmt.Fprintf(&g.out, `\%03d`, g.IntN(256))
	case "_":
	case "newline":
		g.out.WriteString([]string{"\n", "\r\n", "\n\r", "\r"}[g.IntN(4)])
	case "damaged":
		g.damaged(arg)
	default:
		g.expand(name)
	}
}

// visible returns a variable of a kind that no other one shadows.
func (g *generator) visible(kind string) string {
	var found []string
	for i, v := range g.variables {
		if v.kind == kind && !slices.ContainsFunc(g.variables[i+1:], func(w variable) bool { return w.name == v.name }) {
			found = append(found, v.name)
		}
	}
	return found[max(g.IntN(len(found)), g.IntN(len(found)))]
}

var oddSpaces = []string{"\n", "\t", "\r\n", "  \f\v", " -- note ]] \n", " --[[ a\nb ]] ", " --[==[ ]] ]==] ", " --[=x\n", " --\n"}

func (g *generator) space() {
	if g.IntN(30) > 0 {
		g.out.WriteByte(' ')
	} else {
		g.out.WriteString(oddSpaces[g.IntN(len(oddSpaces))])
	}
}

// damaged writes a string literal of a rule's text, with a few bytes removed, repeated or replaced.
func (g *generator) damaged(rule string) {
	inner := &generator{Rand: g.Rand, grammar: g.grammar, context: g.context, depth: g.depth}
	inner.expand(rule)
	text := inner.out.String()
	from := g.IntN(len(text))
	to := min(from+g.IntN(4), len(text))
	g.out.WriteByte('"')
	for _, c := range []byte(text[:from] + []string{"", text[from:to] + text[from:to], string(rune(32 + g.IntN(95)))}[g.IntN(3)] + text[to:]) {
		if c < ' ' || c == '"' || c == '\\' {
			fmt.Fprintf(&g.out, `\%03d`, c)
		} else {
			g.out.WriteByte(c)
		}
	}
	g.out.WriteByte('"')
}
