package cli

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"

	ucli "github.com/urfave/cli/v3"
)

func TestRetry(t *testing.T) {
	for _, c := range []struct {
		args     []string
		failure  error
		attempts int
	}{
		{[]string{"follow"}, errors.New("no node runs there"), 1},
		{[]string{"follow", "--retry"}, errors.New("no node runs there"), 100},
		{[]string{"follow", "--retry"}, usagef("--every 0s"), 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			action := (&command{stderr: io.Discard}).withRetry(func(context.Context, *ucli.Command) error {
				attempts++
				if attempts == 100 {
					return nil
				}
				return c.failure
			})
			app := &ucli.Command{Flags: []ucli.Flag{&ucli.BoolFlag{Name: "retry"}}, Action: action}
			err := app.Run(t.Context(), c.args)
			if attempts != c.attempts || (err == nil) != (attempts == 100) {
				t.Errorf("%q after %q: %d attempts and %v, want %d", c.args, c.failure, attempts, err, c.attempts)
			}
		})
	}
}
