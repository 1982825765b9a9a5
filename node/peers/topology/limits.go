package topology

import "time"

const (
	pollEvery   = time.Second
	pollTimeout = 900 * time.Millisecond  // one report
	localEvery  = 250 * time.Millisecond  // between two looks at the own replicas while nothing happens
	localAgain  = 50 * time.Millisecond   // from a look that had a cause to the next
	hurryEvery  = 100 * time.Millisecond  // between polls while a group has no leader
	wakeApart   = 20 * time.Millisecond   // between polls that were asked for
	silentAfter = 2500 * time.Millisecond // without a report a node does not answer
	ownAge      = 100 * time.Millisecond  // of the own report that is handed out
	hintTimeout = time.Second

	maxMesh      = 8                       // up to so many nodes all poll each other
	relayAge     = 1500 * time.Millisecond // of the oldest report that is relayed
	suspectFor   = 3 * time.Second         // a suspected node is polled directly for so long
	apartPerNode = 10 * time.Millisecond   // between two rounds, for each node above maxMesh
	slowPoll     = 250 * time.Millisecond  // a poll that takes so long is a sign of overload

	maxNodes       = 1024    // entries of a table
	maxNames       = 4096    // node ids whose names are remembered
	maxReplicas    = 64      // of one report
	maxServers     = 1024    // of one Raft group
	maxStandsStill = 1 << 40 // ms of one server, 35 years
	maxProblems    = 32      // of one report
)
