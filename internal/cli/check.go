package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"shardkv/node"
	"shardkv/node/access/security"
	"shardkv/node/config"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) check() *ucli.Command {
	return &ucli.Command{
		Name:      "check",
		Usage:     "say whether a configuration file is right; exit status 2 if not, and 1 for an unprotected port",
		ArgsUsage: "FILE",
		Before:    arity(1, 1),
		Action: func(ctx context.Context, cmd *ucli.Command) error {
			raw, err := asJSON(cmd)
			if err != nil {
				return err
			}
			cfg, err := loadConfig(cmd.Args().First(), config.ThisHost())
			if err != nil {
				return err
			}
			warnings, err := checkSecurity(cmd.Args().First(), cfg)
			if err != nil {
				return err
			}
			if w := cfg.Warning(); w != "" {
				warnings = append([]string{w}, warnings...)
			}
			warnings = append(warnings, unreadableFiles(cmd.Args().First(), cfg)...)
			memory := node.PlanMemory(cfg)
			warnings = append(warnings, memory.Warnings()...)
			for _, w := range warnings {
				c.warn([]string{cmd.Args().First() + ": " + w})
			}
			if raw {
				return c.printJSON(struct {
					OK      bool     `json:"ok"`
					Name    string   `json:"name"`
					Cluster string   `json:"cluster"`
					Memory  int64    `json:"memory_bytes"`
					Lowered []string `json:"lowered_limits,omitempty"`
				}{true, cfg.Name, cfg.Cluster.Name, memory.Sum(), memory.Lowered()})
			}
			return c.print(fmt.Sprintf("%s is fine: node %s of cluster %s, %s\n", cmd.Args().First(), cfg.Name, cfg.Cluster.Name, rolesOf(cfg)) + memoryOf(cfg))
		},
	}
}

// loadConfig makes a fault of the file a usage error.
func loadConfig(path string, h config.Host) (config.Config, error) {
	cfg, err := config.Load(path, h)
	if e := new(config.Error); errors.As(err, &e) {
		return cfg, usagef("%v", e)
	}
	return cfg, err
}

// checkSecurity returns why a node must not start with a file, or else warnings.
func checkSecurity(path string, cfg config.Config) (warnings []string, err error) {
	if err := security.CheckPorts(cfg); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	warnings, err = node.CheckSecurity(cfg)
	if err != nil {
		return nil, usagef("%s: %v", path, err)
	}
	return warnings, nil
}

// memoryOf is the table of what the node's memory may go to, and of the limits that this lowers.
func memoryOf(cfg config.Config) string {
	const mib = 1 << 20
	plan := node.PlanMemory(cfg)
	var b strings.Builder
	fmt.Fprintf(&b, "memory: %d MiB at most, given %s\n", plan.Sum()/mib, plan.Source())
	for _, part := range plan.Parts() {
		fmt.Fprintf(&b, "%8.1f MiB  %s%s\n", float64(part.Bytes*int64(part.Times))/mib, part.What, times(part.Times))
	}
	if lowered := plan.Lowered(); len(lowered) > 0 {
		fmt.Fprintf(&b, "limits lowered by memory.total:\n  %s\n", strings.Join(lowered, "\n  "))
	}
	if shortage := plan.Shortage(); shortage != "" {
		fmt.Fprintln(&b, shortage)
	}
	return b.String()
}

func times(n int) string {
	if n == 1 {
		return ""
	}
	return fmt.Sprintf(" (%d of them)", n)
}

func rolesOf(cfg config.Config) string {
	if cfg.Roles.Auto {
		return fmt.Sprintf("automatic roles: the ctrler and up to %d groups", cfg.Roles.MaxReplicas)
	}
	var roles []string
	if cfg.Roles.Ctrler {
		roles = append(roles, "ctrler")
	}
	for _, gid := range cfg.Roles.Groups {
		roles = append(roles, fmt.Sprintf("group %d", gid))
	}
	if len(roles) == 0 {
		return "a gateway"
	}
	return strings.Join(roles, ", ")
}
