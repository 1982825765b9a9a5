package peercall

import (
	"shardkv/internal/diag"
	"shardkv/internal/transport"
)

// Package diagnostics makes these calls and package introspect answers them. Neither imports the other.
var (
	Slowlog     = New(transport.KindSlowlog, Gob[diag.ClientQuery](), Gob[[]diag.SlowCommand]())
	BusyClients = New(transport.KindBusyClients, Gob[diag.ClientQuery](), Gob[[]diag.Client]())
)
