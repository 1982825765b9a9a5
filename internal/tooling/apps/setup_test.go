//go:build apps

package apps

import (
	"fmt"
	"testing"
)

const startNode = "systemctl enable --now shardkv\n"

// Each host has a LAN of its own, and reaches the others only through a VPN. The fourth is no seed.
func TestInitOnAnotherNetwork(t *testing.T) {
	h, isolated := emulateHosts(t, 4)
	if !isolated {
		return
	}
	_, onEach, _ := readmeSteps(t)
	h.on(1, "shardkv init 100.64.0.1 100.64.0.2 100.64.0.3")
	for n := 1; n <= 4; n++ {
		h.on(n, fmt.Sprintf("ip address flush eth0; ip address add 100.64.0.%d/24 dev eth0; ip link add lan type bridge; ip address add 192.168.%[1]d.1/24 dev lan\n", n)+onEach)
		if n == 1 {
			h.await(1, "shardkv upgrade status", "^this node has not joined")
			h.await(1, "! shardkv upgrade finalize", "has not joined")
		}
	}
	h.await(4, "shardkv set key value && shardkv members -o json", `"node":"host-4"[^}]*"client":"100\.64\.0\.4:7379"`)

	// The backup service starts while its host's node is down. The points can be read without the CA.
	h.await(1, "shardkv status --check", "")
	h.on(1, "stop_node; as_service shardkv backup follow /var/lib/shardkv/points --every 1s >/run/follow.log 2>&1 &")
	h.await(1, "cat /run/follow.log", `(?s)going on through 100\.64\.0\.2:7382.*keys: 1,`)
	h.on(1, "rm /etc/shardkv/ca.pem")
	for _, command := range []string{"list /var/lib/shardkv/points", "verify /var/lib/shardkv/points", "history /var/lib/shardkv/points key"} {
		h.on(1, "shardkv backup "+command)
	}
}

// The VPN comes up after the nodes, as it may when hosts boot. Until then the seeds route through each host's LAN.
func TestNetworkComesUpLate(t *testing.T) {
	h, isolated := emulateHosts(t, 4)
	if !isolated {
		return
	}
	_, onEach, _ := readmeSteps(t)
	h.on(1, "shardkv init 100.64.0.1 100.64.0.2 100.64.0.3")
	for n := 1; n <= 4; n++ {
		h.on(n, fmt.Sprintf("ip address flush eth0; ip link add lan up type bridge; ip address add 192.168.%d.1/24 dev lan; ip route add default dev lan\n", n)+onEach)
		h.await(n, "shardkv upgrade status", "^this node has not joined")
	}
	for n := 1; n <= 4; n++ {
		h.on(n, fmt.Sprintf("ip address add 100.64.0.%d/24 dev eth0", n))
	}
	h.await(4, "shardkv set key value && shardkv members -o json", `"node":"host-4"[^}]*"client":"100\.64\.0\.4:7379"`)
	h.await(1, "shardkv status --check", "")
}

func TestServiceStartedBeforeInit(t *testing.T) {
	h, isolated := emulateHosts(t, 3)
	if !isolated {
		return
	}
	once, onEach, _ := readmeSteps(t)
	h.on(1, once)
	for n := 1; n <= 3; n++ {
		h.on(n, "install -m 644 /run/shardkv.toml /etc/shardkv\n"+startNode)
		h.await(n, "shardkv set early value", "")
		h.await(n, "install -g shardkv -m 640 shardkv-config/* /etc/shardkv; ! shardkv status", "restart the node")
		h.on(n, "stop_node")
	}
	for n := 1; n <= 3; n++ {
		h.on(n, onEach)
	}
	for n := 1; n <= 3; n++ {
		h.await(n, "shardkv status || true", "formed a cluster of one .* start over")
		h.await(n, "cat /run/$(hostname).log", "formed a cluster of one")
	}
	for n := 1; n <= 3; n++ { // The directory is a mount here, so its contents are moved.
		h.on(n, "shardkv backup create saved-$(hostname); stop_node; mkdir old-$(hostname); mv /var/lib/shardkv/* old-$(hostname)")
	}
	for n := 1; n <= 3; n++ {
		h.on(n, startNode)
	}
	h.await(1, "shardkv status --check", "host-3")
	h.await(1, "shardkv backup restore saved-host-1 && shardkv get early", "value")
}

// One certificate serves all hosts, and has none of their names or addresses.
func TestWildcardCertificateOnPackagedHosts(t *testing.T) {
	h, isolated := emulateHosts(t, 3)
	if !isolated {
		return
	}
	once, onEach, _ := readmeSteps(t)
	h.on(1, once+`cd shardkv-config
shardkv tls issue . company --host '*.kv.example.com'
rm ca-key.pem
sed -i -e '/^hosts /d' -e 's/^ca_key .*/cert = "company.pem"\nkey = "company-key.pem"/' shardkv.toml`)
	h.await(1, "! shardkv check shardkv-config/shardkv.toml", `tls\.peer_names`)
	h.on(1, `sed -i 's/^\[tls\]/&\npeer_names = ["*.kv.example.com"]/' shardkv-config/shardkv.toml`)
	for n := 1; n <= 3; n++ {
		h.on(n, onEach)
	}
	h.await(2, "sudo shardkv status --check", "host-3")
	h.await(3, "shardkv set key value && shardkv get key", "value")
}
