package command

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"shardkv/node/access/acl"
)

// If this fails, a user gains or loses a command when it is stored.
func TestStoredUserKeepsItsRights(t *testing.T) {
	for _, level := range []acl.Level{acl.Read, acl.Write, acl.Admin} {
		for _, keys := range [][]string{nil, {"1*"}} {
			file := acl.Account{User: acl.User{Name: "app", Access: level, Keys: acl.KeysMatching(keys...), Commands: acl.Denying("flushdb", "role", "client|id", "xinfo")}}
			converted := AsStored(file)
			stored, err := acl.ParseAccount("app", converted.Rules())
			if err != nil {
				t.Fatal(err)
			}
			for _, cmd := range Table {
				for _, part := range append([]*Command{cmd}, cmd.parts...) {
					args := bytes.Fields([]byte(strings.ReplaceAll(part.FullName, "|", " ")))
					args = append(args, slices.Repeat([][]byte{[]byte("1")}, max(0, part.Arity-len(args), -part.Arity-len(args)))...)
					if part.FullName == "config|get" {
						args[2] = []byte("databases")
					}
					resolved, fits := Resolve(args)
					if !fits || part.Name == "help" || resolved.OnData && !parses(resolved, args) {
						continue
					}
					before, after := resolved.DryRun(&file.User, args), resolved.DryRun(&stored.User, args)
					writesWithOptions := level == acl.Read && resolved.OnData && resolved.Categories&acl.CategoryOf("write") != 0
					if (before == nil) != (after == nil) && (after == nil || !writesWithOptions) {
						t.Errorf("%s with the keys %q sends %s: %v from the file, but %v when stored", level, keys, args, before, after)
					}
				}
			}
			if MayReadAllSettings(&file.User) != MayReadAllSettings(&stored.User) {
				t.Errorf("%s gets other settings when stored", level)
			}
		}
	}
}

func parses(cmd *Command, args [][]byte) bool {
	_, err := cmd.Parse(args)
	return err == nil
}

func TestRestoreThatFlushesNeedsTheRightToFlush(t *testing.T) {
	app := &acl.User{Name: "app", Access: acl.Write, Commands: acl.Denying("function|flush")}
	for policy, denied := range map[string]bool{"REPLACE": false, "flush": true} {
		args := bytes.Fields([]byte("FUNCTION RESTORE payload " + policy))
		cmd, _ := Resolve(args)
		if err := cmd.Authorize(app, args); (err != nil) != denied {
			t.Errorf("%s: %v", policy, err)
		}
	}
}
