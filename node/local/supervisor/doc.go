// Package supervisor runs a node's replicas, those of groups and of the ctrler
// alike. What happens to one that fails depends on the error:
//
//	unknown format     it stays stopped and untouched until the process ends
//	damage             it is rebuilt; until that is allowed it is reopened
//	condemned          it is rebuilt, and never reopened, even after a restart
//	anything else      it is reopened
//
// A rebuild gives up the replica's vote: its successor has a new server id. So
// the replica first stops, and then the leader must pass a read barrier, which a
// majority of the voters answers. Nothing cached counts. Of replicas that fail
// together, the last to stop is confirmed by none of the others, so they cannot
// all rebuild unless a majority remains.
//
// Another voter may still fail after the barrier. The old files therefore stay in
// quarantine until the successor has replaced the old server, or disk space is
// short. In both cases a new barrier must pass before they are deleted.
//
// A replica is condemned if it differs from its peers, has diverged, or is fenced by a recovery.
// It may then have the only copy of acknowledged writes. So its files are kept until an
// operator deletes them or disk space is short, also if the node no longer needs the replica.
//
// A node with automatic roles opens what is on its disk, and what it is assigned later.
// That a replica is not assigned never suffices to delete it, because a recovered ctrler
// may be behind. Its group must confirm that it does without it, and once more after the
// replica was closed and withdrawn, since a leader may readmit it on an old report.
//
// Every 20 s a node hands a group over if another of its voters leads at least two fewer,
// and has not failed of late.
//
// The package must not know how a replica is configured or what it stores.
package supervisor
