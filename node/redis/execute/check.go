//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package execute

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/introspect"
	"shardkv/node/redis/reply"
)

// Errors, as Redis 7 words them.
var (
	errNoAuth = errors.New("NOAUTH Authentication required.")
	errHTTP   = errors.New("ERR this port speaks the Redis protocol, not HTTP")
)

var errRestoring = errors.New("LOADING a backup is being restored, so writes are refused: see shardkv status")

// maxWord bounds the words of a command that are no data, such as a script. Messages have their own limit.
const maxWord = 4 << 20

// checker refuses what a client may not send, or the cluster's version does not have yet.
type checker struct {
	config *Config
	client *clients.Client
}

// find returns the command or subcommand of a request. It leaves the arguments of a command
// on data to parse, unless that is to be queued. With an error, cmd is nil if it is unknown.
func (ck checker) find(args [][]byte, inMulti bool) (cmd *command.Command, err error) {
	cmd = command.Lookup(args[0])
	switch {
	case cmd == nil && crossProtocol(args[0]):
		return nil, errHTTP
	case ck.client.Login.Load() == nil && (cmd == nil || !cmd.Flags.Has(kv.FlagNoAuth)):
		return cmd, errNoAuth
	case cmd != nil && !ck.config.Node.Offers(ck.client, cmd):
		return nil, introspect.WrongPort(ck.client, args[0])
	case cmd == nil || cmd.Subs != nil || cmd.Subcommands != nil:
		if text := command.Unsupported(args); text != "" {
			return nil, errors.New(cmp.Or(ck.config.Node.Disabled(args[0]), text))
		}
	}
	if cmd == nil {
		_, err := kv.Parse(args) // knows the words
		return nil, err
	}
	ck.client.Last.Store(&cmd.Name)
	if cmd.OnData && !inMulti && !pushOnly(ck.client) {
		return cmd, nil
	}
	ck.client.Touch()
	for i, word := range args {
		if i == 2 && cmd.Publishes() {
			if err := ck.config.Broker.CheckSize(word); err != nil {
				return cmd, err
			}
		} else if len(word) > maxWord && !cmd.OnData && (!cmd.IsEval() || i == 1) {
			return cmd, fmt.Errorf("ERR argument larger than %d bytes", maxWord)
		}
	}
	target := cmd
	if len(cmd.Subs) > 0 && len(args) > 1 {
		if strings.EqualFold(string(args[1]), "help") && len(args) == 2 {
			target = cmd.Help()
		} else if target = cmd.Sub(args[1]); target == nil {
			return nil, fmt.Errorf("ERR unknown subcommand '%.*s'. Try %s HELP.", reply.Quoted, args[1], strings.ToUpper(cmd.Name))
		}
		ck.client.Last.Store(&target.FullName)
	}
	if fits := target.Takes(len(args)); !fits && target.FullName == "exec" {
		return target, errExecArity
	} else if !fits {
		return target, errors.New("ERR wrong number of arguments for '" + target.FullName + "' command")
	}
	return target, cmp.Or(ck.available(cmd), ck.available(target), ck.checkSubscribed(target))
}

// crossProtocol says that a browser was made to speak to this port.
func crossProtocol(name []byte) bool {
	return strings.EqualFold(string(name), "post") || strings.EqualFold(string(name), "host:")
}

// checkSubscribed refuses what a RESP2 subscriber may not send.
func (ck checker) checkSubscribed(cmd *command.Command) error {
	if !pushOnly(ck.client) || cmd.ChangesSubscriptions() || cmd.FullName == "ping" || cmd.FullName == "quit" || cmd.FullName == "reset" {
		return nil
	}
	return errors.New("ERR Can't execute '" + cmd.FullName + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
}

// parse reads a command on data, and checks the user's rights.
func (ck checker) parse(db uint8, cmd *command.Command, args [][]byte) (kv.Command, error) {
	if err := cmd.CheckName(ck.client.User(), args); err != nil && cmd.Takes(len(args)) {
		return kv.Command{}, err
	}
	if err := ck.available(cmd); err != nil {
		return kv.Command{}, err
	}
	data, err := cmd.Parse(args)
	if err != nil {
		return data, cmp.Or(cmd.CheckMalformed(ck.client.User(), args), err)
	}
	if err := ck.checkNewOption(data); err != nil {
		return data, err
	}
	if data.DB = db; data.Has(kv.FlagWrite) {
		data.Origin = ck.client.Tracker.Load().Origin()
	}
	data.NoTouch = ck.client.NoTouch.Load() && cmd.FullName != "touch"
	if ck.config.Redirect {
		if err := checkOneDatabase(data); err != nil {
			return data, err
		}
	}
	user := ck.client.User()
	if err := cmp.Or(user.Check(data), user.CheckSortPatterns(data)); err != nil {
		return data, err
	}
	return data, ck.checkKeysOpen(data)
}

// checkKeysOpen refuses a write that a restore would overwrite, or mix with the backup.
func (ck checker) checkKeysOpen(data kv.Command) error {
	if data.IsWrite() && ck.config.restoreMarker(data) != nil {
		return errRestoring
	}
	return nil
}

// restoreMarker returns the key of an unfinished restore that bars a write, or nil.
func (config *Config) restoreMarker(write kv.Command) *kv.Key {
	if config.Restoring == nil {
		return nil
	}
	return config.Restoring(write)
}

// parseInTx is parse for a command of a transaction or a script. Only here are the keys of its write known.
func (ck checker) parseInTx(db uint8, cmd *command.Command, args [][]byte) (kv.Command, error) {
	data, err := ck.parse(db, cmd, args)
	if err == nil {
		ck.config.Node.Stats.CountWrites(ck.client.Label().Name, data)
	}
	return data, cmp.Or(err, data.CheckTxKeys())
}

// checkNewOption refuses an option that needs a later cluster version. Like any bad option, it does not abort a MULTI.
func (ck checker) checkNewOption(cmd kv.Command) error {
	option := cmd.NewOption()
	if option.Name == "" || ck.config.ClusterVersion() >= option.Since {
		return nil
	}
	err := ck.require(strings.ToUpper(cmd.Name())+" with "+option.Name, option.Since)
	if err == nil || errors.Is(err, errNotJoined) {
		return err
	}
	return &kv.Refusal{Text: err.Error()}
}

// checkOneDatabase refuses what leaves database 0, the only one of Redis Cluster.
func checkOneDatabase(cmd kv.Command) error {
	switch name := cmd.Name(); {
	case name == "move":
		return errors.New("ERR MOVE is not allowed in cluster mode")
	case name == "copy" && len(cmd.AllKeys()) > len(cmd.Keys()):
		return errors.New("ERR Copying to another database is not allowed in cluster mode")
	}
	return nil
}

// admit returns a queued command on data, and the keys that any queued command names, or
// the error that aborts its transaction. As in Redis, a bad option is no such error: it is that
// command's reply, and the command has no keys.
func (ck checker) admit(db uint8, cmd *command.Command, args [][]byte) (data kv.Command, keys []kv.Key, err error) {
	if cmd.ChangesSubscriptions() || cmd.FullName == "client|reply" || cmd.FullName == "monitor" { // its replies would not fit EXEC's reply
		return data, nil, errors.New("ERR Command not allowed inside a transaction")
	} else if cmd.FullName == "client|tracking" { // it would run after the reads behind it
		return data, nil, errors.New("ERR Command not allowed inside a transaction: send CLIENT TRACKING before MULTI")
	}
	if !cmd.OnData {
		if err := cmd.Authorize(ck.client.User(), args); err != nil || !cmd.IsEval() {
			return data, nil, err
		}
		return data, declaredKeys(db, args), nil
	}
	data, err = ck.parseInTx(db, cmd, args)
	if err == nil {
		return data, data.AllKeys(), nil
	}
	_, fits := cmd.CheckSubcommand(args)
	if _, malformed := errors.AsType[*kv.Refusal](err); malformed && fits && !isLimit(err) {
		return data, nil, nil
	}
	return data, nil, err
}

func declaredKeys(db uint8, args [][]byte) (keys []kv.Key) {
	declared, _ := command.EvalKeys(args)
	for _, name := range declared {
		if len(name) <= kv.MaxKey { // A longer one names no key, but the script may use it as data.
			keys = append(keys, kv.Key{DB: db, Name: string(name)})
		}
	}
	return keys
}

// selectDB returns the database after a SELECT, and its reply.
func (ck checker) selectDB(db uint8, args [][]byte) (uint8, kv.Reply) {
	n, ok := kv.ParseInt(args[1])
	switch {
	case !ok:
		return db, reply.NotInt
	case n != int64(int32(n)):
		return db, reply.Errorf("ERR value is out of range, value must between %d and %d", math.MinInt32, math.MaxInt32)
	case n != 0 && ck.config.Redirect:
		return db, kv.ErrorReply("ERR SELECT is not allowed in cluster mode")
	case n < 0 || n >= kv.Databases:
		return db, kv.ErrorReply("ERR DB index is out of range")
	}
	return kv.DBOf(int(n)), reply.OK
}

func (ck checker) available(cmd *command.Command) error {
	if cmd.AllNodes && !ck.config.hasJoined() {
		return errNotJoined
	}
	if cmd.Version <= ck.config.ClusterVersion() {
		return nil
	}
	return ck.require(strings.ToUpper(strings.Replace(cmd.FullName, "|", " ", 1)), cmd.Version)
}

var errNotJoined = kv.NewError(kv.Unavailable, "TRYAGAIN this node has not joined its cluster yet: see shardkv status")

func (ck checker) require(what string, need version.Cluster) error {
	err := version.Require(what, need, ck.config.ClusterVersion())
	switch {
	case err == nil:
		return nil
	case !ck.config.hasJoined(): // A new or wiped node is at version.Floor until it has met its cluster.
		return errNotJoined
	}
	return fmt.Errorf("ERR %w", err)
}
