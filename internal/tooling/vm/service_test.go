//go:build vm && linux

package vm

import "strings"

// install follows the manual, and leaves the packaged configuration as it is.
func install(m *machine, dist string) {
	m.upload(dist)
	m.run(example(m.t, "docs/install.md", "Install the Debian package", "sh"))
	m.run("sudo systemctl enable --now shardkv")
	m.await(healthy)
	m.run("shardkv set greeting hello")
}

// reload checks that the running node takes a good file and is spared a bad one.
func reload(m *machine) {
	pid := m.run(mainPID)
	good := m.run("sudo cat " + configFile)
	m.write(configFile, "no_such_key = 1\n"+good)
	m.run("! sudo systemctl reload shardkv")
	m.await("sudo journalctl -u shardkv | grep no_such_key")
	m.run(healthy)

	m.write(configFile, good)
	m.run("sudo systemctl reload shardkv")
	m.await("sudo journalctl -u shardkv | grep 'configuration reloaded'")
	m.expect(mainPID, pid)
}

func crashAndStop(m *machine) {
	m.run("sudo systemctl kill --signal KILL shardkv")
	m.await(healthy)
	m.expect("systemctl show -p NRestarts shardkv", "NRestarts=1")
	stop(m, "shardkv")
}

func stop(m *machine, unit string) {
	m.run("sudo systemctl stop " + unit)
	m.expect("systemctl show -p Result "+unit, "Result=success")
}

// moveData gives the stopped node another data_dir, which works only with the manual's drop-in.
func moveData(m *machine) {
	m.write("/etc/default/shardkv", "SHARDKV_DATA_DIR=/srv/shardkv\n")
	m.run("sudo cp -a /var/lib/shardkv /srv; sync; ! sudo systemctl start shardkv")
	m.await("sudo journalctl -u shardkv | grep 'read-only file system'")

	m.write("/etc/systemd/system/shardkv.service.d/override.conf", example(m.t, "docs/install.md", "Install the Debian package", "ini"))
	m.run("sudo systemctl daemon-reload; sudo systemctl restart shardkv")
	m.await(healthy)
	m.expect("shardkv get greeting", "hello")
}

// saveRestorePoints checks that the backup service and its first point outlast a power cut.
func saveRestorePoints(m *machine) {
	const (
		dest       = "/var/lib/shardkv-backup"
		fullPoints = "sudo shardkv backup list " + dest + " | grep -w full"
	)
	m.run(example(m.t, "docs/backup.md", "Run follow as a service", "sh"))
	m.await(fullPoints)
	first := strings.Fields(m.run(fullPoints))[0]
	m.run("shardkv del greeting")

	m.kill()
	m.boot()
	m.await(fullPoints + " | grep -v " + first)
	stop(m, "shardkv-backup")
	m.run("sudo shardkv backup verify " + dest)
	m.run("sudo shardkv backup restore " + dest + " --at " + first)
	m.expect("shardkv get greeting", "hello")
}

// purge checks that both services end and that the data stays.
func purge(m *machine) {
	m.run("sudo systemctl start shardkv-backup")
	m.expect("sudo apt purge -y shardkv", "The data in /var/lib/shardkv is kept.")
	m.run("! systemctl is-active shardkv shardkv-backup")
	m.run("! ls /etc/systemd/system/multi-user.target.wants/shardkv*")
	m.run("sudo ls /var/lib/shardkv/groups")
}
