package config

import (
	"testing"
	"time"
)

func TestReplaceAfter(t *testing.T) {
	for value, want := range map[string]time.Duration{`"3s"`: 3 * time.Second, `"never"`: 0, `"0s"`: -1, `"-1m"`: -1, `"soon"`: -1, `5`: -1} {
		c, err := Parse("f", []byte("cluster.replace_after = "+value), testHost)
		if (err != nil) != (want < 0) || err == nil && c.Cluster.ReplaceAfter != want {
			t.Errorf("%s: %v, %v", value, c.Cluster.ReplaceAfter, err)
		}
	}
}

func TestOmittedCount(t *testing.T) {
	c, err := Parse("f", []byte("[cluster]\ngroup_replicas = 3"), testHost)
	if err != nil || !c.Cluster.CtrlerReplicasOmitted || c.Cluster.GroupReplicasOmitted {
		t.Errorf("%+v, %v", c.Cluster, err)
	}
}

func TestAutoCount(t *testing.T) {
	host := testHost
	host.Env = map[string]string{"SHARDKV_CLUSTER_GROUP_REPLICAS": "auto"}
	c, err := Parse("f", []byte("[cluster]\nctrler_replicas = 'auto'\ngroup_replicas = 5"), host)
	if k := c.Cluster; err != nil || !k.CtrlerReplicasAuto || !k.GroupReplicasAuto || k.CtrlerReplicas != 1 || k.GroupReplicas != 1 {
		t.Errorf("%+v, %v", k, err)
	}
	if _, err := Parse("f", []byte("[cluster]\ngroup_replicas = 'three'"), testHost); err == nil {
		t.Error("another word was accepted")
	}
}
