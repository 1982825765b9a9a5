package cli

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"shardkv/internal/base/textfile"
	"shardkv/internal/kubernetes"
	"shardkv/internal/transport/certs"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

var secretName = regexp.MustCompile(`^[a-z0-9][-.a-z0-9]*$`)

func (c *command) initSecrets() *ucli.Command {
	return &ucli.Command{
		Name:      "init-secrets",
		Usage:     "the Helm chart's hook: generate what a Kubernetes secret lacks, and keep what it has",
		ArgsUsage: "SECRET",
		Flags: []ucli.Flag{
			&ucli.StringSliceFlag{Name: "password", Usage: "it needs a password under `KEY`; repeat for more"},
			&ucli.BoolFlag{Name: "gossip-key", Usage: "it needs the key gossip-key"},
			&ucli.BoolFlag{Name: "authority", Usage: "it needs a CA in ca.pem and ca-key.pem"},
			&ucli.StringFlag{Name: "app-password", Usage: "give the secret SECRET-client the CA, and the login of the user app from `KEY`"},
			serviceAccountFlag(),
		},
		Before: arity(1, 1),
		Action: c.runInitSecrets,
	}
}

func (c *command) runInitSecrets(ctx context.Context, cmd *ucli.Command) error {
	name := cmd.Args().First()
	if !secretName.MatchString(name) {
		return usagef("%q cannot name a secret: use lower-case letters, digits, dashes and dots", clip(name))
	}
	api := kubernetes.Client{Account: cmd.String("service-account")}
	nodes, err := api.UpdateSecret(ctx, name, func(old kubernetes.Secret) (kubernetes.Secret, error) {
		return missingForNodes(cmd, old)
	})
	if err := c.reportSecret(name, nodes, err); err != nil || !cmd.IsSet("app-password") {
		return err
	}
	programs, err := api.UpdateSecret(ctx, name+"-client", func(old kubernetes.Secret) (kubernetes.Secret, error) {
		return missingForPrograms(cmd, old, nodes), nil
	})
	return c.reportSecret(name+"-client", programs, err)
}

func (c *command) reportSecret(name string, data kubernetes.Secret, err error) error {
	if err != nil {
		return fmt.Errorf("the secret %s: %w", name, err)
	}
	return c.print(fmt.Sprintf("the secret %s has %s\n", name, strings.Join(slices.Sorted(maps.Keys(data)), ", ")))
}

// missingForNodes generates what the nodes' secret lacks.
func missingForNodes(cmd *ucli.Command, old kubernetes.Secret) (kubernetes.Secret, error) {
	lacks := func(key string) bool { return len(old[key]) == 0 }
	missing := kubernetes.Secret{}
	for _, key := range cmd.StringSlice("password") {
		if lacks(key) {
			missing[key] = []byte(rand.Text())
		}
	}
	if cmd.Bool("gossip-key") && lacks("gossip-key") {
		key := make([]byte, 32)
		rand.Read(key)
		missing["gossip-key"] = base64.StdEncoding.AppendEncode(nil, key)
	}
	if !cmd.Bool("authority") || !lacks("ca.pem") && !lacks("ca-key.pem") {
		return missing, nil
	}
	if !lacks("ca.pem") || !lacks("ca-key.pem") {
		return nil, errors.New("it has only one of ca.pem and ca-key.pem: add the other, or remove both to get a new CA")
	}
	ca, err := certs.NewAuthority(time.Now().AddDate(0, 0, authorityDays))
	if err != nil {
		return nil, err
	}
	missing["ca.pem"], missing["ca-key.pem"], err = certs.Encode(ca)
	return missing, err
}

// missingForPrograms returns what the programs' secret lacks, or has in a form that the nodes refuse.
func missingForPrograms(cmd *ucli.Command, old, nodes kubernetes.Secret) kubernetes.Secret {
	want := kubernetes.Secret{
		"username": []byte("app"),
		"password": workingPassword(old["password"], nodes[cmd.String("app-password")]),
	}
	if cmd.Bool("authority") {
		want["ca.pem"] = nodes["ca.pem"]
	}
	maps.DeleteFunc(want, func(key string, value []byte) bool { return bytes.Equal(old[key], value) })
	return want
}

// workingPassword returns the present password if a file of passwords has it, and otherwise the first that is no hash.
func workingPassword(present, file []byte) []byte {
	lines := strings.Split(string(textfile.Normalize(file)), "\n")
	hash := fmt.Sprintf("%s%x", config.HashPrefix, sha256.Sum256(present))
	isPresent := func(line string) bool { return line == string(present) || strings.EqualFold(line, hash) }
	if len(present) > 0 && slices.ContainsFunc(lines, isPresent) {
		return present
	}
	if usable := slices.DeleteFunc(lines, cannotLogIn); len(usable) > 0 {
		return []byte(usable[0])
	}
	return present
}
