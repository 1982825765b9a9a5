//go:build vm && linux

package vm

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"shardkv/internal/tooling/harness"
)

// installFromInit runs the steps that init prints, for one host.
func installFromInit(m *machine, dist string) {
	m.upload(dist)
	m.run("sudo apt install ./dist/*.deb")
	for line := range strings.Lines(m.run("shardkv init " + guestIP)) {
		if strings.HasPrefix(line, "  sudo ") {
			m.run(line)
		}
	}
	m.await("sudo " + healthy)
	m.run("sudo shardkv set greeting hello")
	m.expect("! shardkv get greeting", "use sudo")
	m.run(example(m.t, "docs/backup.md", "Run follow as a service", "sh"))
	m.await("sudo shardkv backup list /var/lib/shardkv-backup | grep -w full")
	stop(m, "shardkv-backup")
}

// startOnlyIfSound checks that systemctl reports a key that the node cannot read, and does not wait for a cluster.
func startOnlyIfSound(m *machine) {
	m.run("sudo chmod 600 /etc/shardkv/ca-key.pem")
	m.expect("sudo shardkv check "+configFile, "cannot read /etc/shardkv/ca-key.pem")
	m.run("! sudo systemctl restart shardkv")
	m.run("sudo systemctl stop shardkv; sudo chmod 640 /etc/shardkv/ca-key.pem")

	m.write("/etc/default/shardkv", "SHARDKV_DATA_DIR=/var/lib/shardkv/unformed\nSHARDKV_CLUSTER_CTRLER_REPLICAS=3\n")
	m.expect("sudo systemctl start shardkv; sudo shardkv status", "waits for the cluster to form")
}

// overload checks that memory.total = "auto" keeps the node within a cgroup of 1 GiB, while clients
// write more than that at once and ask for replies that they do not read.
func overload(m *machine) {
	const clients, valueSize = 100, 16 << 20
	m.write("/etc/default/shardkv", "SHARDKV_TLS_CLIENT=false\n") // TLS is slow under emulation.
	m.run("sudo systemctl set-property shardkv MemoryMax=1G; sudo systemctl restart shardkv")
	m.await("sudo " + healthy)
	m.run(fmt.Sprintf("head -c %d /dev/urandom | sudo shardkv set --stdin large", valueSize/4))
	pid := m.run(mainPID)
	password := m.run(". shardkv-config/client.env; echo $SHARDKV_PASSWORD")
	value := []byte(strings.Repeat("v", valueSize) + "\r\n")
	var conns []net.Conn
	for range 2 * clients {
		conn := logIn(m, password)
		defer conn.Close()
		conns = append(conns, conn)
	}
	var load sync.WaitGroup
	for i, conn := range conns {
		must(m.t, conn.SetDeadline(time.Now().Add(time.Minute)))
		load.Go(func() {
			// The node may refuse or drop any of these clients.
			if i%2 == 0 {
				io.WriteString(conn, strings.Repeat("GET large\r\n", 20))
				return
			}
			fmt.Fprintf(conn, "*3\r\n$3\r\nSET\r\n$3\r\n%03d\r\n$%d\r\n", i, valueSize)
			conn.Write(value)
		})
	}
	load.Wait()
	m.await("sudo shardkv get greeting")
	m.expect(mainPID, pid)
	m.expect("cd /sys/fs/cgroup/system.slice/shardkv.service; cat memory.peak memory.events; grep -w anon memory.stat", "oom_kill 0")
	m.expect("sudo journalctl -u shardkv | grep 'memory limit' | tail -n 1", fmt.Sprint(1<<30/10*9))
}

func logIn(m *machine, password string) net.Conn {
	conn, err := harness.Dial(m.clientAddr, patience)
	must(m.t, err)
	must(m.t, conn.SetDeadline(time.Now().Add(patience)))
	fmt.Fprintf(conn, "AUTH app %s\r\n", password)
	reply := make([]byte, len("+OK\r\n"))
	if _, err := io.ReadFull(conn, reply); err != nil || reply[0] != '+' {
		m.t.Fatalf("AUTH: %q, %v", reply, err)
	}
	return conn
}
