package archive

import (
	"context"
	"errors"

	"shardkv/internal/standby"
)

var errNoPrimary = errors.New("this cluster is no primary: check --addr, or see `shardkv status`")

// OpenUnconfirmed opens the shards that wait for `backup follow` after the whole cluster was down, and says
// whether there were any. It leaves out the groups that do not answer, and needs no Storage.
func OpenUnconfirmed(ctx context.Context, o Options) (opened bool, err error) {
	err = repeat(ctx, loadTimeout, func() error {
		s, err := o.readAnswering(ctx)
		switch {
		case err != nil:
			return err
		case s.Shards.Role() != standby.Primary:
			return errNoPrimary
		case !s.Shards.Unconfirmed():
			return nil
		}
		opened = true
		return s.change(ctx, s.Shards.Confirm(), nil)
	})
	return opened, err
}

// Forget unregisters a primary's standby, and says whether it had one. It needs no Storage.
func Forget(ctx context.Context, o Options) (had bool, err error) {
	err = o.withSite(ctx, func(s *site) error {
		if s.Shards.Role() != standby.Primary {
			return errNoPrimary
		}
		if !s.Shards.AnyRegistered() {
			return nil
		}
		had = true
		return s.change(ctx, s.Shards.Confirm().Register(standby.Unregistered), nil)
	})
	return had, err
}
