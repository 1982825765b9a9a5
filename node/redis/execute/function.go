//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package execute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"shardkv/internal/kv"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
	"shardkv/node/script"
	"shardkv/node/script/function"
)

var errNoFunction = errors.New("ERR Function not found")

// recentFunctions is one reading of the libraries, for FCALLs that had all arrived before it.
// It is no part of their transactions, which would otherwise all lock the same key.
type recentFunctions struct {
	set *function.Set
	err error
}

func (r *recentFunctions) get(c *conn) (*function.Set, error) {
	if r.set == nil && r.err == nil {
		r.set, r.err = c.config.Functions.Read(c.readData)
	}
	return r.set, r.err
}

// expire is called once commands have run, since later ones may depend on what those saw.
func (r *recentFunctions) expire() { *r = recentFunctions{} }

// readData runs a linearizable read at whichever node leads its key.
func (c *conn) readData(cmd kv.Command) kv.Reply {
	return c.session.open().Do(c.session.ctx, []kv.Command{cmd}, Options{})[0]
}

// findFunctions reads the libraries for an EXEC's FCALLs, unless it may change them itself.
func (c *conn) findFunctions(tx *transaction) {
	calls := slices.ContainsFunc(tx.queue, func(k call) bool { return k.cmd.IsFCall() })
	if calls && !slices.ContainsFunc(tx.queue, func(k call) bool { return strings.HasPrefix(k.cmd.FullName, "function|") }) {
		tx.functions, tx.refusal = c.functions.get(c)
	}
}

func parseFCall(set *function.Set, config *Config, cmd *command.Command, args [][]byte) (*evalCall, error) {
	f, ok := set.Find(args[1])
	if !ok {
		return nil, errNoFunction
	} else if _, ok := kv.ParseInt(args[2]); !ok {
		return nil, errors.New("ERR Bad number of keys provided")
	}
	keys, err := command.EvalKeys(args)
	if err != nil {
		return nil, err
	}
	e := &evalCall{name: f.Name, source: f.Library.Source, flags: f.Flags, keys: keys, code: func(ctx context.Context, input script.Input) (kv.Reply, error) {
		return f.Library.Call(ctx, config.Scripts, f.Name, input)
	}}
	return e, e.bind(config, cmd, args)
}

// libraries returns the libraries as a FUNCTION command or a queued FCALL sees them.
func (s *scope) libraries() (*function.Set, error) {
	switch {
	case s.functions != nil:
		return s.functions, nil
	case s.tx != nil:
		return s.conn.config.Functions.Read(s.exec)
	}
	return s.conn.config.Functions.Read(s.conn.readData)
}

// fcall runs a function that was queued.
func (s *scope) fcall(cmd *command.Command, args [][]byte) kv.Reply {
	set, err := s.libraries()
	if err != nil {
		return s.fail(err)
	}
	e, err := parseFCall(set, s.conn.config, cmd, args)
	if err != nil {
		return reply.Error(err)
	}
	return e.run(s)
}

// changeLibraries runs change in the scope's transaction, or else in one of its own. That
// declares no key, so that no client is redirected.
func (s *scope) changeLibraries(done kv.Reply, change func(*scope) error) kv.Reply {
	if s.conn.config.restoreMarker(kv.Command{}) != nil {
		return s.fail(errRestoring)
	}
	var refusal error
	if s.tx != nil {
		refusal = change(s)
	} else if _, err := s.conn.transact(coordinator.Request{}, func(s *scope) { refusal = change(s) }); err != nil {
		refusal = err
	}
	if refusal != nil {
		return reply.Error(refusal)
	}
	return done
}

// functionLoad accepts a repetition with redirects, because cluster-aware clients send the
// command to every primary. So does functionDelete.
func (s *scope) functionLoad(args [][]byte) kv.Reply {
	config, last := s.conn.config, len(args)-1
	if !config.Redirect {
		config.Node.NoteFanOut(s.conn.client)
	}
	for _, option := range args[2:last] {
		if !strings.EqualFold(string(option), "replace") {
			return reply.Errorf("ERR Unknown option given: %.*s", reply.Quoted, option)
		}
	}
	l, err := script.NewLibrary(string(args[last]))
	if err != nil {
		return reply.Error(err)
	}
	replace, invalid := last > 2, l.Register(s.ctx, config.Scripts, config.scriptInput())
	return s.changeLibraries(reply.Text(l.Name), func(s *scope) error {
		switch set, err := s.libraries(); {
		case err != nil:
			return err
		case set.Holds(l) && (replace || config.Redirect):
			return nil
		case set.Has(l.Name) && !replace:
			return fmt.Errorf("ERR Library '%.*s' already exists", reply.Quoted, l.Name)
		case invalid != nil:
			return invalid
		default:
			return config.Functions.Put(s.exec, set, l)
		}
	})
}

func (s *scope) functionDelete(args [][]byte) kv.Reply {
	config, name := s.conn.config, string(args[2])
	return s.changeLibraries(reply.OK, func(s *scope) error {
		switch set, err := s.libraries(); {
		case err != nil:
			return err
		case set.Has(name):
			return config.Functions.Delete(s.exec, set, name)
		case config.Redirect:
			return nil
		}
		return errors.New("ERR Library not found")
	})
}

func (s *scope) functionFlush(args [][]byte) kv.Reply {
	if len(args) > 3 {
		return reply.BadSubcommand(args)
	} else if !isFlushMode(args[2:]) {
		return kv.ErrorReply("ERR FUNCTION FLUSH only supports SYNC|ASYNC option")
	}
	return s.changeLibraries(reply.OK, func(s *scope) error { return function.Flush(s.exec) })
}

func (s *scope) functionList(args [][]byte) kv.Reply {
	var pattern []byte
	withCode := false
	for i := 2; i < len(args); i++ {
		switch word := string(args[i]); {
		case !withCode && strings.EqualFold(word, "withcode"):
			withCode = true
		case pattern != nil || !strings.EqualFold(word, "libraryname"):
			return reply.Errorf("ERR Unknown argument %.*s", reply.Quoted, word)
		case i+1 == len(args):
			return kv.ErrorReply("ERR library name argument was not given")
		case len(args[i+1]) > MaxPattern:
			return longPattern(args[i+1])
		default:
			i++
			pattern = append([]byte{}, args[i]...)
		}
	}
	set, err := s.libraries()
	if err != nil {
		return s.fail(err)
	}
	return set.List(pattern, withCode)
}

func (s *scope) functionStats([][]byte) kv.Reply {
	set, err := s.libraries()
	if err != nil {
		return s.fail(err)
	}
	return set.Stats()
}
