package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"
	"unicode/utf8"

	"shardkv/internal/cli/internal/redisimport"

	"github.com/schollz/progressbar/v3"
	ucli "github.com/urfave/cli/v2"
)

const (
	maxSkipsInJSON    = 1000 // standard error names all
	importLogInterval = 10 * time.Second
)

func (c *command) importRedis() *ucli.Command {
	return &ucli.Command{
		Name:      "import",
		Usage:     "copy a running Redis or Redis Cluster; exit status 1 if a key is skipped",
		ArgsUsage: "redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DB]",
		Description: "Keys of the same name are replaced. Without /DB, all databases are copied.\n" +
			"SHARDKV_SOURCE_PASSWORD keeps the source's password off the command line.",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "source-ca", Usage: "trust the CA in `FILE` for the source, instead of the system's"},
			&ucli.StringFlag{Name: "source-cert", Usage: "show the source the client certificate in `FILE`"},
			&ucli.StringFlag{Name: "source-key", Usage: "`FILE` with the key of that certificate"},
		},
		Before: arity(1, 1),
		Action: c.runImport,
	}
}

func (c *command) runImport(ctx *ucli.Context) error {
	src, err := importSource(ctx)
	if err != nil {
		return usagef("%v", err)
	}
	cl, raw, err := globalFlags(ctx)
	if err != nil {
		return err
	}
	self, err := cl.redisPort(ctx.Context)
	if err != nil {
		return err
	}
	dst := redisimport.Endpoint{
		Addr: self.Client, User: cl.user, Password: cl.password,
		Timeout: time.Duration(self.ClientTimeout*float64(time.Second)) + dataDefault,
	}
	if self.ClientTLS {
		dst.TLS = cl.tlsConfig()
	}
	r := &importReport{SkippedKeys: []skippedKey{}, c: c, terminal: newProgress(c.stderr), logged: c.now()}
	r.Result, err = redisimport.Run(ctx.Context, redisimport.Options{Source: src, Destination: dst, Progress: r.progress, Skipped: r.skip})
	r.terminal.end()
	switch {
	case err == nil:
		return r.print(raw)
	case ctx.Err() != nil:
		return errors.New("interrupted; the import is incomplete: run it again")
	}
	return err
}

func importSource(ctx *ucli.Context) (redisimport.Source, error) {
	src, err := redisimport.ParseURL(ctx.Args().First())
	if err == nil {
		src.Password = cmp.Or(src.Password, os.Getenv("SHARDKV_SOURCE_PASSWORD"))
		err = src.LoadTLS(ctx.String("source-ca"), ctx.String("source-cert"), ctx.String("source-key"))
	}
	return src, err
}

// importReport shows an import while it runs, and is its JSON result.
type importReport struct {
	redisimport.Result
	SkippedKeys []skippedKey `json:"skipped_keys"`

	c        *command
	terminal *progress
	logged   time.Time
}

type skippedKey struct {
	DB        int    `json:"db"`
	Key       string `json:"key"`
	KeyBase64 []byte `json:"key_base64,omitempty"` // if the key is not UTF-8
	Reason    string `json:"reason"`
}

func (r *importReport) progress(done, estimate int64) {
	switch t := r.terminal; {
	case t.w != nil && estimate > 0:
		if t.bar == nil {
			t.bar = progressbar.NewOptions64(estimate, progressbar.OptionSetWriter(t.w), progressbar.OptionSetDescription("keys"),
				progressbar.OptionShowCount(), progressbar.OptionSetWidth(30))
		}
		t.bar.ChangeMax64(estimate)
		_ = t.bar.Set64(done) // the import does not depend on the bar
	case r.c.now().Sub(r.logged) >= importLogInterval:
		r.logged = r.c.now()
		fmt.Fprintf(r.c.stderr, "%s of about %s keys\n", number(done), number(estimate))
	}
}

func (r *importReport) skip(s redisimport.Skip) {
	if r.terminal.bar != nil {
		_ = r.terminal.bar.Clear()
	}
	name := fmt.Sprintf("%.200q", s.Key)
	if utf8.RuneCountInString(s.Key) > 200 {
		name += "…"
	}
	fmt.Fprintf(r.c.stderr, "skipped %s in database %d: %s\n", name, s.DB, s.Reason)
	if len(r.SkippedKeys) < maxSkipsInJSON {
		k := skippedKey{DB: s.DB, Key: s.Key, Reason: s.Reason}
		if !utf8.ValidString(s.Key) {
			k.KeyBase64 = []byte(s.Key)
		}
		r.SkippedKeys = append(r.SkippedKeys, k)
	}
}

func (r *importReport) print(raw bool) (err error) {
	r.c.warn(r.Warnings)
	if raw {
		err = r.c.printJSON(r)
	} else {
		err = r.c.print(fmt.Sprintf("keys: %s copied, %s skipped, %s expired or deleted meanwhile\n", number(r.Copied), number(r.Skipped), number(r.Vanished)))
	}
	if err == nil && r.Skipped > 0 {
		return fmt.Errorf("%s of %s keys could not be copied: see the reasons above", number(r.Skipped), number(r.Copied+r.Skipped))
	}
	return err
}
