package config

import (
	"cmp"
	"strings"

	"shardkv/node/local/budget"
	"shardkv/store"
)

// Memory bounds what a node may take, in bytes. The sizes that Stated leaves out follow
// from Total. The sum of all parts is memplan.Plan.Sum.
type Memory struct {
	Memtable     int64 // of each group's store: its newest writes, until they are a table
	LogCache     int64 // newest entries of each Raft log
	ClientOutput int64 // unread replies and half-sent commands of all clients; beyond, large commands wait
	Commands     int64 // writes of all clients that wait for their outcome; beyond, large ones wait, then get -OOM
	Batches      int64 // that wait for an entry of each group's log; beyond, their senders try again
	Work         int64 // running transactions and scripts, and replies until they are written; 0 = the default
	Total        int64 // of the whole node; 0 = the cgroup's or host's memory, which lowers no limit
	AutoTotal    bool  // the node takes Total from its cgroup or host when it starts

	inFile [len(poolKeys)]bool
}

// The bounds of Memory's fields.
const (
	MinMemtable = store.MinMemTable
	MaxMemtable = 64 << 20
	MinCache    = 1 << 20
	MinWaiting  = 8 << 20 // of Commands and Batches: room for the largest command
	MinTotal    = 512 << 20
	MaxMemory   = 1 << 40
)

var poolKeys = [...]string{"memtable", "log_cache", "client_output", "commands", "batches", "work"}

// pools returns the fields in the order of poolKeys.
func (m *Memory) pools() [len(poolKeys)]*int64 {
	return [...]*int64{&m.Memtable, &m.LogCache, &m.ClientOutput, &m.Commands, &m.Batches, &m.Work}
}

// noteKeys records which sizes a file states, since they may equal the defaults.
func (m *Memory) noteKeys(tree map[string]any) {
	table, _ := tree["memory"].(map[string]any)
	for i, key := range poolKeys {
		m.inFile[i] = table[key] != nil
	}
}

// Stated returns the sizes that a file gives or that differ from the defaults. The others are 0.
func (m Memory) Stated() Memory {
	defaults := Default().Memory
	for i, size := range m.pools() {
		if !m.inFile[i] && *size == *defaults.pools()[i] {
			*size = 0
		}
	}
	return m
}

// memoryTotal refuses the 0 that stands for the default in a Config.
func memoryTotal(c *Config, v any) string {
	if s, _ := v.(string); strings.EqualFold(s, "auto") {
		c.Memory.AutoTotal = true
		return ""
	}
	fault := size(func(c *Config) *int64 { return &c.Memory.Total })(c, v)
	if fault == "" && c.Memory.Total == 0 {
		return "0B is too little: want " + Size(MinTotal) + " or more, or leave the key out"
	}
	if fault != "" {
		return fault + `; "auto" works too`
	}
	return ""
}

func (j *judge) memory(m Memory) {
	j.check("memory.total", m.Total == 0 || m.Total >= MinTotal, "%s is too little: want %s or more", Size(m.Total), Size(MinTotal))
	j.size("memory.memtable", m.Memtable, MinMemtable, MaxMemtable)
	j.size("memory.log_cache", m.LogCache, MinCache, MaxMemory)
	j.size("memory.client_output", m.ClientOutput, MinCache, MaxMemory)
	j.size("memory.commands", m.Commands, MinWaiting, MaxMemory)
	j.size("memory.work", cmp.Or(m.Work, budget.DefaultWork), budget.MinWork, MaxMemory)
	j.size("memory.batches", m.Batches, MinWaiting, MaxMemory)
}
