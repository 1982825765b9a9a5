package cli

import (
	"context"
	"fmt"
	"io"
	"time"

	"shardkv/internal/diag"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

const (
	maxValue = 64 << 20
	maxKeys  = 1024

	// What a command may take beyond the node's own client.timeout.
	dataMargin  = 5 * time.Second
	dataDefault = 30 * time.Second // for a node that does not tell its timeout
)

func (c *command) get() *ucli.Command {
	return &ucli.Command{
		Name: "get", Usage: "print the value of a key; exit status 1 if there is none", ArgsUsage: "KEY",
		Flags:  []ucli.Flag{&ucli.BoolFlag{Name: "raw", Usage: "print the value alone, without a newline after it"}},
		Before: arity(1, 1),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			key := cmd.Args().First()
			raw, r, err := c.data(ctx, cmd, []string{key}, "GET", key)
			switch {
			case err != nil:
				return err
			case r.data == nil:
				return fmt.Errorf("there is no key %s", readable(clip(key)))
			case raw:
				return c.printJSON(value{Key: key, Value: string(r.data), ValueBase64: diag.Base64(string(r.data))})
			case cmd.Bool("raw"):
				return c.print(string(r.data))
			}
			return c.print(string(r.data) + "\n")
		},
	}
}

// value is what get prints as JSON. Bytes that are not UTF-8 stand in base64.
type value struct {
	Key         string `json:"key"`
	Value       string `json:"value"`
	ValueBase64 string `json:"value_base64,omitempty"`
}

func (c *command) set() *ucli.Command {
	return c.write("set", "SET", "set a key to a value", func(r reply) (string, any) {
		return string(r.data), struct {
			Result string `json:"result"`
		}{string(r.data)}
	})
}

func (c *command) append() *ucli.Command {
	return c.write("append", "APPEND", "append to the value of a key and print its new length", func(r reply) (string, any) {
		return fmt.Sprint(r.num), struct {
			Length int64 `json:"length"`
		}{r.num}
	})
}

// write is a command with a key and a value.
func (c *command) write(name, redis, usage string, result func(reply) (string, any)) *ucli.Command {
	return &ucli.Command{
		Name: name, Usage: usage, ArgsUsage: "KEY VALUE",
		Flags: []ucli.Flag{&ucli.BoolFlag{Name: "stdin", Usage: "read VALUE, any bytes, from standard input instead"}},
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			n := 2
			if cmd.Bool("stdin") {
				n = 1
			}
			if err := want(cmd, n, n); err != nil {
				return err
			}
			key, val := cmd.Args().First(), cmd.Args().Get(1)
			if cmd.Bool("stdin") {
				b, err := io.ReadAll(io.LimitReader(c.stdin, maxValue+1))
				if err != nil {
					return fmt.Errorf("standard input cannot be read: %w", err)
				}
				val = string(b)
			}
			if len(val) > maxValue {
				return usagef("the value has more than %s bytes", number(maxValue))
			}
			raw, r, err := c.data(ctx, cmd, []string{key}, redis, key, val)
			if err != nil {
				return err
			}
			text, v := result(r)
			if raw {
				return c.printJSON(v)
			}
			return c.print(text + "\n")
		},
	}
}

func (c *command) del() *ucli.Command {
	return &ucli.Command{
		Name: "del", Usage: "delete keys and print how many there were", ArgsUsage: "KEY…",
		Before: arity(1, maxKeys),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			keys := cmd.Args().Slice()
			raw, r, err := c.data(ctx, cmd, keys, append([]string{"DEL"}, keys...)...)
			if len(keys) > 1 && (errorKind(err) == "CROSSSLOT" || errorKind(err) == "MOVED") {
				// A node that redirects takes the keys of one slot only.
				r = reply{}
				for _, key := range keys {
					var one reply
					if raw, one, err = c.data(ctx, cmd, keys, "DEL", key); err != nil {
						return err
					}
					r.num += one.num
				}
			}
			switch {
			case err != nil:
				return err
			case raw:
				return c.printJSON(struct {
					Deleted int64 `json:"deleted"`
				}{r.num})
			}
			return c.print(fmt.Sprintf("%d\n", r.num))
		},
	}
}

// data sends a command to the client address of the node at --addr.
func (c *command) data(ctx context.Context, cmd *ucli.Command, keys []string, args ...string) (raw bool, r reply, err error) {
	for _, key := range keys {
		if _, err := keyOf(key); err != nil {
			return false, r, err
		}
	}
	cl, raw, err := globalFlags(ctx, cmd)
	if err != nil {
		return false, r, err
	}
	cl, self, err := nodeForData(ctx, cmd, cl)
	if err != nil {
		return false, r, err
	}
	if args[0] == "GET" {
		r, err = cl.askNode(ctx, self, args...)
	} else if err = belowFloor(self); err == nil {
		r, err = cl.writeOnce(ctx, self, givenAddrs(cmd), args)
	}
	return raw, r, err
}

// askNode sends a command to a node's client address, and waits as long as the node may try.
func (c credentials) askNode(ctx context.Context, node api.Node, args ...string) (reply, error) {
	within := dataDefault
	if node.ClientTimeout > 0 {
		within = time.Duration(node.ClientTimeout*float64(time.Second)) + dataMargin
	}
	return c.ask(ctx, node.Client, node.ClientTLS, within, args...)
}
