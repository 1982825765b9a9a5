//go:build mutants

package sim

func init() { runsPatches = true }
