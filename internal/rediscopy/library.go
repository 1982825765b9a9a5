package rediscopy

import (
	"context"
	"errors"
	"maps"
	"slices"
)

// Library is the DB of a Problem whose Key names a library of functions.
const Library = -1

const warnLibraries = "a user may not run FUNCTION LIST, so libraries of functions are left out"

// libraryCommands change the libraries.
var libraryCommands = []string{"function|load", "function|delete", "function|flush", "function|restore"}

// libraries has the code of each library by its name.
type libraries map[string]string

// eachHolder calls fn for each node that has libraries of its own: the primaries of a Redis
// Cluster, and any one node of shardkv.
func (s *server) eachHolder(ctx context.Context, fn func(client) error) error {
	if s.isShardkv() {
		node := s.openNode(s.Addr, 0, noLimit)
		defer node.Close()
		return fn(node)
	}
	c := s.open(0, noLimit)
	defer c.Close()
	nodes, err := c.primaries(ctx)
	for _, addr := range slices.Sorted(maps.Keys(nodes)) {
		if err == nil {
			err = fn(nodes[addr])
		}
	}
	return err
}

// function runs a subcommand of FUNCTION. It tells a refusal, which concerns only the
// libraries, from a failure.
func (c client) function(ctx context.Context, args ...any) (reply any, denial, err error) {
	err = retry(ctx, func() (err error) {
		reply, err = c.do(ctx, append(command{"function"}, args...)...).Result()
		if refused(err) || declined(err) && !c.server.isShardkv() {
			denial = err
			return nil
		}
		return err
	})
	return reply, denial, err
}

// hiddenLibraries is a refusal of FUNCTION LIST by a server that may have libraries, as a warning.
type hiddenLibraries string

func (h hiddenLibraries) Error() string { return string(h) }

// libraries finds none on a server without functions.
func (c client) libraries(ctx context.Context) (libraries, error) {
	reply, denial, err := c.function(ctx, "list", "withcode")
	switch {
	case err != nil:
		return nil, err
	case denial != nil:
		return nil, c.explainDenial(ctx, denial)
	}
	list, ok := reply.([]any)
	if !ok {
		return nil, c.explainDenial(ctx, c.server.wrap(errors.New("the reply is not a list")))
	}
	found := libraries{}
	for _, item := range list {
		fields := pairs(item)
		name, _ := fields["library_name"].(string)
		found[name], _ = fields["library_code"].(string)
	}
	return found, nil
}

// explainDenial returns nil if a server that refuses FUNCTION LIST has no libraries. Its INFO may say so,
// or it may lack the command, which came with Redis 7.
func (c client) explainDenial(ctx context.Context, denial error) error {
	text, err := c.do(ctx, "info").Text()
	count := splitFields(text, "\r\n", ":")["number_of_libraries"]
	switch {
	case err != nil:
		return err
	case count == "0", count == "" && (hasCode(denial, "ERR unknown") || c.server.majorVersion() < 7):
		return nil
	case hasCode(denial, "NOPERM"):
		return hiddenLibraries(warnLibraries)
	case c.server.isShardkv():
		return denial
	}
	return hiddenLibraries("FUNCTION LIST was refused, so libraries of functions are left out: " + denial.Error())
}

// libraries returns those of all nodes together.
func (s *server) libraries(ctx context.Context) (libraries, error) {
	all := libraries{}
	return all, s.eachHolder(ctx, func(node client) error {
		found, err := node.libraries(ctx)
		maps.Copy(all, found)
		return err
	})
}

// libraryCopy copies libraries, once or again and again.
type libraryCopy struct {
	keep    bool              // only what an earlier run has copied is replaced or deleted
	source  libraries         // as of the last run
	refused map[string]string // the reasons of the last run, by name
	hidden  hiddenLibraries   // empty if the source listed them in the last run
}

// run makes the destination have the source's libraries. It deletes only those that an
// earlier run has seen at the source.
func (c *libraryCopy) run(ctx context.Context, l *link) error {
	source, err := l.src.libraries(ctx)
	c.hidden, _ = errors.AsType[hiddenLibraries](err)
	if c.hidden != "" {
		return nil
	} else if err != nil {
		return err
	}
	return c.store(ctx, l, source)
}

// store is run for libraries that have been read.
func (c *libraryCopy) store(ctx context.Context, l *link, source libraries) error {
	if len(source)+len(c.source) == 0 {
		return nil
	}
	reasons := map[string]string{}
	if err := l.dst.eachHolder(ctx, func(node client) error { return c.update(ctx, node, source, reasons) }); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(reasons)) {
		if reasons[name] != c.refused[name] {
			l.Report(Problem{Library, name, reasons[name]})
		}
	}
	c.source, c.refused = source, reasons
	return nil
}

func (c *libraryCopy) update(ctx context.Context, node client, source libraries, reasons map[string]string) error {
	present, err := node.libraries(ctx)
	if err != nil && !errors.As(err, new(hiddenLibraries)) {
		return err
	}
	mayReplace := func(name string) bool { return !c.keep || present[name] != "" && present[name] == c.source[name] }
	var commands []command
	var names []string
	for name := range c.source {
		if source[name] == "" && present[name] != "" && mayReplace(name) {
			names, commands = append(names, name), append(commands, command{"delete", name})
		}
	}
	for name, code := range source {
		switch {
		case present[name] == code:
		case mayReplace(name):
			names = append(names, name)
			commands = append(commands, command{"load", "replace", code})
		case present[name] != "":
			reasons[name] = "the destination has another library of that name: delete it there, or copy with --replace"
		default: // The destination may have hidden a library of the same name, and then refuses this.
			names = append(names, name)
			commands = append(commands, command{"load", code})
		}
	}
	// A function that has moved is refused until its former library is replaced, so a refusal
	// counts only on the second pass.
	done := make([]bool, len(commands))
	for pass := range 2 {
		for i := range commands {
			if done[i] {
				continue
			}
			_, denial, err := node.function(ctx, commands[i]...)
			if err != nil {
				return err
			}
			done[i] = denial == nil
			if denial != nil && pass > 0 {
				reasons[names[i]] = denial.Error()
			}
		}
	}
	return nil
}

// followLibraries copies them unless the source's statistics rule out a change.
func (s *session) followLibraries(ctx context.Context) error {
	if s.librariesCopied {
		return nil
	}
	s.librariesCopied = true
	return s.functions.run(ctx, s.link)
}

// count adds the outcome of the last run to a result.
func (c *libraryCopy) count(r *Result) {
	r.Libraries, r.SkippedLibraries = max(len(c.source)-len(c.refused), 0), len(c.refused)
	if c.hidden != "" {
		r.warnOfLoss(c.hidden.Error())
	}
}

// compareLibraries reports those that differ.
func (l *link) compareLibraries(ctx context.Context, read func(context.Context) (libraries, error), r *Comparison) error {
	source, err := read(ctx)
	var copied libraries
	if err == nil {
		copied, err = l.dst.libraries(ctx)
	}
	if hidden, ok := errors.AsType[hiddenLibraries](err); ok {
		r.Warnings = append(r.Warnings, hidden.Error())
		return nil
	} else if err != nil {
		return err
	}
	all := maps.Clone(source)
	maps.Copy(all, copied)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		reason := "the code differs"
		switch {
		case source[name] == copied[name]:
			continue
		case source[name] == "":
			reason = "only shardkv has it"
		case copied[name] == "":
			reason = "shardkv lacks it"
		}
		r.DifferentLibraries++
		l.Report(Problem{Library, name, reason})
	}
	return nil
}
