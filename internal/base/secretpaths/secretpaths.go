// Package secretpaths tells other packages which files of secrets a configuration
// has read, without adding to the public API of package config.
package secretpaths

// Of returns the paths from which a config.Config read its passwords and gossip keys.
// Package config sets it, so naming that type here would be an import cycle.
var Of func(config any) []string

// InClear is like Of for the files that have such a secret in clear text, the configuration file included.
var InClear func(config any) []string

// Changes returns a fingerprint of those files of Of that now have other content, or "" if none has.
var Changes func(config any) string
