//go:build redis

package differential

import (
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

type grammar struct {
	words    map[string][]string
	forms    [][]string
	control  control
	protocol int // of the connections
}

type command struct {
	mode string // "", "~" or "?"
	args []string

	prefix []string  // sent before args
	second bool      // sent on another connection
	inner  []command // the reply has an item for each of them
	inLua  bool      // the reply has passed through Lua tables, which have no order
}

var (
	token    = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[\[\]]|[^\s\[\]]+`)
	repeated = regexp.MustCompile(`^(.+)\*(\d+)(.*)$`)
	below    = regexp.MustCompile(`%\d+`)
)

func readGrammar(t *testing.T, path string) grammar {
	g := grammar{words: map[string][]string{}, control: controlOf(path)}
	for _, path := range []string{"testdata/words.def", path} {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			g.add(token.FindAllString(line, -1))
		}
	}
	return g
}

func (g *grammar) add(tokens []string) {
	if len(tokens) == 0 || tokens[0] == "#" {
		return
	}
	if len(tokens) > 2 && tokens[1] == "=" {
		g.words[tokens[0]] = tokens[2:]
		return
	}
	times, err := strconv.Atoi(strings.TrimSuffix(tokens[0], "x"))
	if err == nil {
		tokens = tokens[1:]
	}
	for range max(times, 1) {
		g.forms = append(g.forms, tokens)
	}
}

// next returns the commands of a random form.
func (g grammar) next(random *rand.Rand) []command {
	commands, skipped := make([]command, 1), 0
	for _, token := range g.forms[random.IntN(len(g.forms))] {
		switch c := &commands[len(commands)-1]; {
		case token == "[":
			if skipped > 0 || random.IntN(2) == 0 {
				skipped++
			}
		case token == "]":
			skipped = max(0, skipped-1)
		case skipped > 0:
		case token == ";":
			commands = append(commands, command{})
		case len(c.args) == 0 && token == "@":
			c.second = true
		case len(c.args) == 0 && (token == "~" || token == "?"):
			c.mode = token
		default:
			c.args = append(c.args, g.expand(token, random))
		}
	}
	return commands
}

func (g grammar) expand(token string, random *rand.Rand) string {
	if text, err := strconv.Unquote(token); err == nil {
		return text
	}
	choices := strings.Split(token, "|")
	token = choices[random.IntN(len(choices))]
	if words, ok := g.words[token]; ok {
		return g.expand(words[random.IntN(len(words))], random)
	}
	if m := repeated.FindStringSubmatch(token); m != nil {
		n, _ := strconv.Atoi(m[2])
		return strings.Repeat(m[1], n) + m[3]
	}
	return below.ReplaceAllStringFunc(token, func(bound string) string {
		n, _ := strconv.Atoi(bound[1:])
		return strconv.Itoa(random.IntN(n))
	})
}
