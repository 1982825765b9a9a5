//go:build kube && linux

package kube

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"shardkv/node/config"
)

// The tests of this file need only Helm, and .ci/run runs them.

// inCheckout runs a command that may call Helm, which knows no cluster.
func inCheckout(t *testing.T, args ...string) (string, error) {
	t.Helper()
	if _, err := exec.LookPath("helm"); err != nil {
		t.Setenv("PATH", installTools(t)+"/conda/bin:"+os.Getenv("PATH"))
	}
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = checkout
	return output(cmd)
}

func TestRenderedFilesAreCurrent(t *testing.T) {
	for file, command := range map[string][]string{
		manifest:              {"deploy/helm/render.sh"},
		chart + "/alerts.yml": {"cat", "deploy/monitoring/alerts.yml"},
	} {
		want, err := inCheckout(t, command...)
		must(t, err)
		got, err := os.ReadFile(filepath.Join(checkout, file))
		must(t, err)
		if strings.TrimSpace(string(got)) != want {
			t.Errorf("%s is outdated: run make manifest", file)
		}
	}
}

var (
	nodeFile    = regexp.MustCompile(`shardkv/config: \|\n((?: {10}.*\n)+)`)
	unprotected = regexp.MustCompile(`(SHARDKV_LISTEN_UNPROTECTED), value: "(.*)"`)
	secretFiles = regexp.MustCompile(`_file = "(.*)"`)
)

func TestRenderValues(t *testing.T) {
	for _, c := range []struct{ flags, want, unwanted string }{
		{"", `peer = "require"`, "monitoring.coreos.com"},
		{"-f " + chart + "/values-plain.yaml", `passwords_file = "password"`, "init-secrets"},
		{"--set existingSecret=own", `secret: {name: "own"}`, "init-secrets"},
		{"--set tls.enabled=false", `UNPROTECTED, value: "peer,gossip"`, "--gossip-key"},
		{"--set tls.enabled=false,config.gossip.key_file=key", `UNPROTECTED, value: "peer"`, "--authority"},
		{"--set config.tls.peer=prefer", `UNPROTECTED, value: "peer"`, "kind: Secret"},
		{`--set-json config={"gossip":{"accept_keys":[""]}}`, `UNPROTECTED, value: "gossip"`, "kind: Secret"},
		{"", "fieldPath: spec.nodeName", "UNPROTECTED"},
		{"--set-string existingSecret=123,tls.existingSecret=123,storage.className=123,priorityClassName=123,backup.serviceAccountName=123", `: "123"`, ": 123"},
		{`--set-json config={"zone":"a\"b\\c","client":{"max_clients":1000000}}`, "max_clients = 1000000\n", "e+06"},
		{"--set replicas=5,config.cluster.group_replicas=5", "replicas: 5", "replicas: 3"},
		{"--set replicas=0", "replicas: 0", "replicas: 3"},
		{"--set podLabels=null,podAnnotations=null,env=null", "kind: StatefulSet", "null"},
		{"--set image.repository=example.com/kv,image.tag=20270104", `"example.com/kv:20270104"`, "latest\"\n"},
		{`--set-json config={"weight":0.5,"cluster":{"shards":512,"key_families":[["a:{}:*"]]},"tls":{"client":false}}`, "shards = 512\n", "client = true"},
		{"--set users.app=null,users.billing.access=read,users.billing.keys={billing:*}", "--password=billing-password", "--app-password"},
		{"--set tls.issuerRef.name=company,tls.hosts={kv.example.com,192.0.2.1}", `ipAddresses: ["192.0.2.1"]`, "--authority"},
		{"--set backup.destination=s3://bucket/kv,backup.envFrom[0].secretRef.name=aws", `"restore","s3://bucket/kv"`, "/data/points"},
		{"--set backup.enabled=false,networkPolicy.enabled=false", "kind: StatefulSet", "shardkv-backup"},
		{"--set dedicatedMachines=true,nodeSelector.pool=kv,tolerations[0].key=kv,storage.className=ssd", "podAntiAffinity", "pool: \"\""},
		{"--set monitoring.serviceMonitor=true,monitoring.prometheusRule=true", "alert: ShardkvNoLeader", "insecureSkipVerify"},
	} {
		_, err := inCheckout(t, strings.Fields("helm lint --strict "+chart+" "+c.flags)...)
		must(t, err)
		out, err := inCheckout(t, strings.Fields("helm template shardkv "+chart+" "+c.flags)...)
		must(t, err)
		if !strings.Contains(out, c.want) || strings.Contains(out, c.unwanted) {
			t.Errorf("%s: want %q, and no %q", c.flags, c.want, c.unwanted)
		}

		dir := t.TempDir()
		text := nodeFile.FindStringSubmatch(out)[1]
		for _, match := range secretFiles.FindAllStringSubmatch(text, -1) {
			must(t, os.WriteFile(filepath.Join(dir, match[1]), []byte("MDEyMzQ1Njc4OWFiY2RlZg=="), 0o600))
		}
		pod := config.Host{Name: "shardkv-0", Env: map[string]string{}}
		for port, name := range map[string]string{"7379": "CLIENT", "7380": "PEER", "7381": "GOSSIP", "7382": "HTTP", "26379": "SENTINEL"} {
			pod.Env["SHARDKV_ADVERTISE_"+name] = "10.0.0.1:" + port
		}
		pod.Env["SHARDKV_MACHINE"] = strings.Repeat("m", 253)
		if match := unprotected.FindStringSubmatch(out); match != nil {
			pod.Env[match[1]] = match[2]
		}
		if _, err := config.Parse(filepath.Join(dir, "shardkv.toml"), []byte(text), pod); err != nil {
			t.Errorf("%s: a node refuses its file: %v", c.flags, err)
		}
	}
}

// If this fails, each sync of Argo CD changes the cluster's secrets.
func TestRenderIsRepeatable(t *testing.T) {
	first, err := inCheckout(t, "helm", "template", "shardkv", chart)
	must(t, err)
	second, err := inCheckout(t, "helm", "template", "shardkv", chart)
	must(t, err)
	if first != second {
		t.Error("two renders differ")
	}
}

func TestRenderRefusals(t *testing.T) {
	for value, want := range map[string]string{
		"replicas=2":                              "'/replicas': minimum: got 2, want 3",
		"replicas=three":                          "'/replicas': got string",
		"replica=3":                               "'replica' not allowed",
		"storage.size=20":                         "'/storage/size'",
		"users.app.access=root":                   "'/users/app/access'",
		"users.admin=null":                        "need a user with access admin",
		"config.listen.client=0.0.0.0:1":          "'listen' not allowed",
		"config.cluster.group_replicas=5":         "set replicas to 5 or more",
		"backup.destination=/tmp/points":          "'/backup/destination'",
		"backup.every=often":                      "'/backup/every'",
		"tls.issuerRef.kind=Issuer":               "missing property 'name'",
		"tls.enabled=false,tls.existingSecret=kv": "need tls.enabled",
		"tls.hosts={https://kv.example.com}":      "'/tls/hosts/0'",
		"config=null":                             "missing property 'config'",
		"backup.every=null":                       "missing property 'every'",
		"clusterDomain=":                          "'/clusterDomain'",
		"config.client.password=sesame":           "set users.default.access",
		"config.gossip.key=sesame":                "put it in the secret",
		"config.gossip.accept_keys={sesame}":      "put them in the secret",
		"config.client.limits.clients=5":          `"limits" is no setting`,
		"config.client.max clients=5":             `"max clients" is no setting`,
		"users.a@b.access=read":                   "another secretKey",
		"users.app.secretKey=ca-key.pem":          "another secretKey",
	} {
		_, err := inCheckout(t, "helm", "template", "shardkv", chart, "--set", value)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Count(err.Error(), "\n- ") > 1 {
			t.Errorf("%s: got %v, want one line with %q", value, err, want)
		}
	}
}

func TestRenderReleaseNames(t *testing.T) {
	long := strings.Repeat("a", 38)
	for release, want := range map[string]string{
		"kv":            "name: kv-shardkv\n",
		long + "--east": "name: " + long + "\n",
		"kv.east":       "cannot name a Service",
		"1kv":           "cannot name a Service",
	} {
		out, err := inCheckout(t, "helm", "template", release, chart)
		if err != nil {
			out = err.Error()
		}
		if !strings.Contains(out, want) {
			t.Errorf("%s: want %q, got the error %v", release, want, err)
		}
	}
}
