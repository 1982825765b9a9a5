//go:build apps

package apps

import (
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// TestGatewayHidesOneFailure kills and freezes each storage host in turn. The programs do not use ONCE.
func TestGatewayHidesOneFailure(t *testing.T) {
	c := startCluster(t, harness.Spec{Name: "gateway"})
	gateway := c.Node("gateway")
	p := startProxy(t, gateway.Client)
	running := map[string]*deployment{
		sidekiq.name:  sidekiq.deploy(t, 1, p.addr, p.addr),
		sidekiq8.name: sidekiq8.deploy(t, 1, p.addr+"/2", p.addr+"/2"), // apart from Sidekiq 6
		celery.name:   celery.deploy(t, 1, p.addr, p.addr),
	}
	awaitJobs := func() {
		for name, d := range running {
			before := d.jobs.await(t, name, func(totals) bool { return true })
			d.jobs.await(t, name+" works", func(n totals) bool { return n.ran >= before.ran+jobsInStep })
		}
	}
	stopFeeding := feed(t, running)
	defer stopFeeding()
	for _, fault := range hostFaults {
		for _, n := range c.Nodes[:3] {
			awaitJobs()
			must(t, fault.inject(n))
			<-time.After(outage)
			awaitJobs()
			must(t, fault.heal(n))
			awaitHealthy(t, c)
		}
	}
	stopFeeding()

	for name, d := range running {
		t.Logf("%s: %+v", name, d.jobs.await(t, name+" runs every job", func(n totals) bool { return d.allAnswered(n) && n.missing == 0 }))
		d.jobs.requireExact(t, name)
	}
	// The libraries would hide some failures by retrying.
	if _, failed := (queue{}).classify(p.failures()); failed > 0 {
		t.Errorf("commands failed: %v", p.failures())
	}
}

// feed submits jobs to each deployment until stop is called.
func feed(t *testing.T, running map[string]*deployment) (stop func()) {
	done := make(chan struct{})
	var feeders sync.WaitGroup
	for _, d := range running {
		feeders.Go(func() {
			for tick := time.Tick(8 * jobGap); ; d.submit(t) {
				select {
				case <-tick:
				case <-done:
					return
				}
			}
		})
	}
	return sync.OnceFunc(func() {
		close(done)
		feeders.Wait()
	})
}

// TestGatewayOnInitCluster follows "Use a gateway" in the manual.
func TestGatewayOnInitCluster(t *testing.T) {
	h, isolated := emulateHosts(t, 4)
	if !isolated {
		return
	}
	page, err := os.ReadFile("../../../docs/connect.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## Use a gateway")
	steps := regexp.MustCompile("(?s)```sh\n(.*?)```").FindStringSubmatch(section)[1]

	h.startCluster()
	h.on(4, steps)
	h.await(4, "shardkv members -o json", `"node":"host-4"[^}]*"ctrler":false,"groups":\[\]`)
	secure := takeClientSettings(t)
	client := redis.NewClient(&redis.Options{
		Addr: "10.0.0.4:7379", TLSConfig: secure, Username: os.Getenv("SHARDKV_USER"), Password: os.Getenv("SHARDKV_PASSWORD"),
		MaxRetries: -1, ReadTimeout: 15 * time.Second,
	})
	defer client.Close()
	h.await(4, "shardkv set count 0", "")
	leader := h.await(4, "shardkv locate count -o json", `"leader":"(host-\d)"`)[1]
	h.run("kill -STOP $(cat /run/" + leader + ".pid)")
	if count, err := client.Incr(t.Context(), "count").Result(); count != 1 {
		t.Errorf("INCR gives %d, %v", count, err)
	}
}
