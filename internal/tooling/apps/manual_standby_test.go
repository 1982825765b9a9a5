//go:build apps

package apps

import (
	"os"
	"strings"
	"testing"

	"shardkv/internal/tooling/manual"
)

const (
	// These stand in for the reader's root shell, and for shardkv-backup.service.
	inShell     = "set -a; . /etc/default/shardkv-backup\n"
	startFollow = inShell + `setpriv --reuid shardkv --regid shardkv --clear-groups \
		shardkv backup follow $BACKUP_DEST $BACKUP_FLAGS >>/run/follow-$(hostname).log 2>&1 &
		echo $! >/run/follow-$(hostname).pid`
)

var standbyPlaceholders = strings.NewReplacer("s3://backups/", "/run/backups/", " /backups/", " /run/backups/", "sudo -i\n", "")

// followStandbyPage runs docs/standby.md with one new host at each site, and a folder for the bucket.
func followStandbyPage(t *testing.T) {
	h := emulatedHosts{t}
	blocks := func(heading string, count int) []string {
		texts, err := manual.Section("../../../docs/standby.md", heading, count)
		must(t, err)
		for i, text := range texts {
			texts[i] = standbyPlaceholders.Replace(text)
		}
		return texts
	}
	const first, second = 4, 5
	h.startSites()

	setUp := blocks("Set it up", 3)
	h.on(second, setUp[0])
	must(t, os.WriteFile("/etc/default/shardkv-backup", []byte(setUp[1]), 0o644))
	h.on(first, inShell+"install -d -o shardkv $BACKUP_DEST; shardkv set written first")
	h.on(first, startFollow)
	h.on(second, startFollow)
	h.await(second, setUp[2], "keys: 1\n")

	demote, promote, _ := strings.Cut(blocks("Switch over", 1)[0], "\n")
	switchOver := func(from, to int, value string) {
		h.on(from, "shardkv set written "+value+"\n"+inShell+demote)
		h.on(to, inShell+promote)
		h.await(to, "export SHARDKV_CA=/etc/shardkv/ca.pem $(cat first/shardkv-config/client.env); shardkv get written", "^"+value+"\n")
		h.await(from, "! shardkv get written", "READONLY")
	}
	switchOver(first, second, "switched")

	// The second site loses its way to the destination, and takes one more write.
	takeOver := blocks("Take over after a loss", 2)
	h.on(second, "kill $(cat /run/follow-$(hostname).pid)\n"+inShell+"flock $BACKUP_DEST/follower.lock shardkv set written lost")
	h.on(first, inShell+takeOver[0])
	h.await(first, "shardkv get written", "^switched\n")
	h.on(second, startFollow)
	h.await(second, "! shardkv get written", "READONLY")
	h.on(second, inShell+takeOver[1])
	h.await(first, "shardkv backup restore /run/backups/lost-writes --match written --replace && shardkv get written", "\nlost\n$")
	h.await(second, "shardkv status --check", "standby at the point")
	switchOver(first, second, "back")
}

// startSites starts two clusters that accept the same clients, on the hosts 4 and 5.
func (h emulatedHosts) startSites() {
	_, install, _ := readmeSteps(h.t)
	h.run("rm -f /etc/default/shardkv; add_host 4; add_host 5")
	h.on(4, "mkdir first; cd first; shardkv init 10.0.0.4\n"+install)
	h.on(5, `mkdir second; cd second; shardkv init 10.0.0.5
		cp ../first/shardkv-config/{ca.pem,ca-key.pem,client.env} shardkv-config
		sed -i '/^\[\[users/,$d' shardkv-config/shardkv.toml
		sed -n '/^\[\[users/,$p' ../first/shardkv-config/shardkv.toml >>shardkv-config/shardkv.toml
		`+install)
	h.await(4, "shardkv status --check", "")
	h.await(5, "shardkv status --check", "")
}
