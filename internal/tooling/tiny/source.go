package tiny

import (
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// source is the product's code, and edits to it. No edit adds a line, so stack traces stay true.
type source struct {
	positions *token.FileSet
	files     []*file
	constants index // to their values
	functions index // to their bodies
}

type file struct {
	path   string
	text   []byte
	syntax *ast.File
	edits  []edit
}

type edit struct {
	from, to token.Pos
	text     string
}

type declaration struct {
	ast.Node
	file *file
}

// index has several declarations under one name if packages share theirs.
type index map[string][]declaration

func (x index) find(name string) (declaration, error) {
	if len(x[name]) != 1 {
		return declaration{}, fmt.Errorf("found %d declarations of %s, want 1", len(x[name]), name)
	}
	return x[name][0], nil
}

// readSource parses the module's files that are part of the program.
func readSource() (*source, error) {
	const format = `{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`
	list := exec.Command("go", "list", "-deps", "-f", format, "shardkv")
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the program's files: %w", err)
	}
	s := &source{positions: token.NewFileSet(), constants: index{}, functions: index{}}
	for line := range strings.Lines(string(out)) {
		if err := s.readFile(strings.TrimSpace(line)); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *source) readFile(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	syntax, err := parser.ParseFile(s.positions, path, text, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	f := &file{path: path, text: text, syntax: syntax}
	s.files = append(s.files, f)
	add := func(x index, name string, n ast.Node) {
		name = syntax.Name.Name + "." + name
		x[name] = append(x[name], declaration{n, f})
	}
	ast.Inspect(syntax, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.File:
			return true
		case *ast.GenDecl:
			return n.Tok == token.CONST
		case *ast.ValueSpec:
			for i, value := range n.Values {
				add(s.constants, n.Names[i].Name, value)
			}
		case *ast.FuncDecl:
			add(s.functions, functionName(n), n.Body)
		}
		return false
	})
	return nil
}

func functionName(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	receiver := types.ExprString(f.Recv.List[0].Type)
	return strings.TrimPrefix(receiver, "*") + "." + f.Name.Name
}

func (s *source) setConstant(name string, value int) error {
	old, err := s.constants.find(name)
	if err != nil {
		return err
	}
	old.file.replace(old, value)
	return nil
}

// replaceUses puts a value in the place of a constant, of any package, within one function.
func (s *source) replaceUses(function, constant string, value int) error {
	body, err := s.functions.find(function)
	if err != nil {
		return err
	}
	found := false
	ast.Inspect(body.Node, func(n ast.Node) bool {
		name, _ := n.(*ast.Ident)
		if qualified, ok := n.(*ast.SelectorExpr); ok {
			name = qualified.Sel
		}
		if name == nil || name.Name != constant {
			return true
		}
		body.file.replace(n, value)
		found = true
		return false
	})
	if !found {
		return fmt.Errorf("%s does not use %s", function, constant)
	}
	return nil
}

// prepend begins a function with a statement, which must use package probe as tinyprobe.
func (s *source) prepend(function, statement string) error {
	body, err := s.functions.find(function)
	if err != nil {
		return err
	}
	body.file.insertOnce(body.file.syntax.Name.End(), `; import tinyprobe "shardkv/internal/tooling/tiny/probe"`)
	body.file.insertOnce(body.Pos()+1, statement+";")
	return nil
}

// writeOverlay writes the edited files, and returns the argument for go build -overlay.
func (s *source) writeOverlay(dir string) (string, error) {
	replacements := map[string]string{}
	for i, f := range s.files {
		if len(f.edits) == 0 {
			continue
		}
		replacements[f.path] = filepath.Join(dir, fmt.Sprint(i, "-", filepath.Base(f.path)))
		if err := os.WriteFile(replacements[f.path], f.edited(), 0o644); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replacements})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, text, 0o644)
}

func (f *file) replace(n ast.Node, value int) {
	f.edits = append(f.edits, edit{n.Pos(), n.End(), strconv.Itoa(value)})
}

func (f *file) insertOnce(at token.Pos, text string) {
	if e := (edit{at, at, text}); !slices.Contains(f.edits, e) {
		f.edits = append(f.edits, e)
	}
}

// edited applies the last edit first, so that the positions of the others hold.
func (f *file) edited() []byte {
	slices.SortStableFunc(f.edits, func(a, b edit) int { return cmp.Compare(b.from, a.from) })
	text, start := slices.Clone(f.text), f.syntax.FileStart
	for _, e := range f.edits {
		text = slices.Replace(text, int(e.from-start), int(e.to-start), []byte(e.text)...)
	}
	return text
}
