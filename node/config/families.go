package config

import (
	"shardkv/internal/shard"
)

const familiesKey = "cluster.key_families"

// defaultFamilies keep each queue of the common job queues in one shard.
var defaultFamilies = [][]string{
	{"bull:{}:*"},                // each BullMQ queue
	{"queues", "queue:default"},  // Sidekiq
	{"unacked", "unacked_index"}, // Celery
	{"{}\x06\x16*"},              // Celery's priority lists, with their queue

	// These programs have keys for each job or worker, which no placement of shards could keep together.
	{"rq:*"},
	{"dramatiq", "dramatiq:*"},
}

// Families returns the key families with which this node would form a cluster.
func (c Config) Families() *shard.Families {
	lists := c.KeyFamilies
	if lists == nil {
		lists = defaultFamilies
	}
	f, _ := shard.ParseFamilies(lists) // Complete has checked them
	return f
}

func keyFamilies(c *Config, v any) string {
	const wanted = `a list of lists of patterns, as in [["jobs:{}:*"]]`
	lists, ok := v.([]any)
	if !ok {
		return want(wanted, v)
	}
	families := [][]string{}
	for _, list := range lists {
		if _, ok := list.([]any); !ok {
			return "in the list, " + want(`a list for each family, as in [["jobs:{}:*"]]`, list)
		}
		patterns, why := stringList("patterns", "jobs:*", list)
		if why != "" {
			return why
		}
		families = append(families, patterns)
	}
	c.KeyFamilies = families
	return ""
}

func (j *judge) families(lists [][]string) {
	_, err := shard.ParseFamilies(lists)
	j.check(familiesKey, err == nil, "%v", err)
}
