package cli

import (
	"context"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/node/local/salvage"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) backupSalvage() *ucli.Command {
	return &ucli.Command{
		Name: "salvage", ArgsUsage: "REPLICA DEST", Usage: "save the folder of a kept or stopped replica as a backup; needs no cluster",
		Description: backupPlaces, Before: arity(2, 2), Flags: []ucli.Flag{instanceRoleFlag()}, Action: c.salvage,
	}
}

func (c *command) salvage(ctx context.Context, cmd *ucli.Command) error {
	raw, err := asJSON(cmd)
	if err != nil {
		return err
	}
	o, bar, err := c.storageOptionsFor(cmd, cmd.Args().Get(1))
	if err != nil {
		return err
	}
	var s archive.Summary
	err = salvage.Read(ctx, cmd.Args().First(), func(cut backup.Cut, page func(backup.Cursor) (backup.Page, error)) (err error) {
		s, err = archive.Salvage(ctx, o, cut, page)
		return err
	})
	bar.terminal.end()
	if err != nil {
		return explainInterrupt(ctx, "created", err)
	}
	return c.printBackup("created", s, raw)
}
