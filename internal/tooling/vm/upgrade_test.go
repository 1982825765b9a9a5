//go:build vm && linux

package vm

import (
	"flag"
	"fmt"
	"math/rand/v2"
)

var kills = flag.Int64("kills", 10, "how often the machine is killed under load")

// totalWrites come to about 120 MiB, which is more than the Raft log retains.
const totalWrites = 15_000

// installUnprotected runs one small host with automatic roles.
func installUnprotected(m *machine, dist string) {
	m.upload(dist)
	m.run("sudo apt install ./dist/*.deb")
	m.write(configFile, `[roles]
auto = true

[listen]
client = "0.0.0.0:7379"
peer   = "0.0.0.0:7380"
gossip = "0.0.0.0:7381"
http   = "0.0.0.0:7382"
`)
	m.write("/etc/default/shardkv", "SHARDKV_GOSSIP_JOIN="+guestIP+`
SHARDKV_CLUSTER_CTRLER_REPLICAS=1
SHARDKV_CLUSTER_GROUP_REPLICAS=1
SHARDKV_MEMORY_TOTAL=900MiB
`)
	m.run("sudo systemctl enable --now shardkv")
	m.await(healthy)
}

// upgrade restarts and finalizes under load.
func upgrade(m *machine, load *workload, dist string) {
	pid := m.run(mainPID)
	m.upload(dist)
	edited := m.run("sudo sha256sum " + configFile)
	m.run("sudo apt install -o Dpkg::Options::=--force-confold ./dist/*.deb")
	m.expect("sudo sha256sum "+configFile, edited)
	m.expect(mainPID, pid)
	const unprotected = "SHARDKV_LISTEN_UNPROTECTED=client,peer,gossip,http"
	m.run("! sudo shardkv check " + configFile + " 2>refusal && grep -F " + unprotected + " refusal")
	m.run("echo " + unprotected + " | sudo tee -a /etc/default/shardkv")
	m.run("sudo " + unprotected + " shardkv check " + configFile)
	load.during(2000, func() { m.run("sudo systemctl restart shardkv") })
	m.await(healthy)

	// There is nothing to finalize until this tree has a higher cluster version than the last release.
	m.run("shardkv upgrade status | grep -E '1 of 1 members are ready|nothing to finalize'")
	finalize := example(m.t, "docs/upgrading.md", "Upgrade a cluster", "sh")
	load.during(200, func() { m.run(finalize) })
	m.expect("shardkv upgrade status", "nothing to finalize")
}

// cutPower kills the machine under load. Only systemd starts the node again.
func cutPower(m *machine, load *workload) {
	const listSegments = "sudo find /var/lib/shardkv/groups -name '*.wal' | sort"
	m.run(listSegments + " >segments; sync segments")
	writes := totalWrites / *kills
	lostFiles := 0
	for round := range *kills {
		unsynced := fmt.Sprint("unsynced-", round)
		load.during(writes+rand.Int64N(200), func() {
			m.run("echo survived >" + unsynced)
			m.kill()
		})
		m.boot()
		m.await(healthy)
		m.expect("systemctl show -p NRestarts shardkv", "NRestarts=0")
		load.check()
		if m.run("touch "+unsynced+"; cat "+unsynced) != "survived" {
			lostFiles++
		}
		m.t.Logf("kill %d: %d acknowledged writes kept, %d unsynced files lost", round+1, load.acked.Load(), lostFiles)
	}
	// The kernel may write a file back at any time, so some may survive.
	if lostFiles == 0 {
		m.t.Error("every unsynced file survived, so these kills cannot reveal a missing sync")
	}
	if m.run(listSegments+" | comm -23 segments -") == "" {
		m.t.Error("no log segment was removed, so no data depended on a flush")
	}
}
