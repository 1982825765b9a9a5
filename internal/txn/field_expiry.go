package txn

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
)

// commitBefore makes validation fail once a field's expiry is reached. 0 is no expiry.
func (k *key) commitBefore(expiry int64) {
	if expiry != 0 && !k.op.Outdated(expiry) {
		k.op.Until = expiry
	}
}

// nextFieldExpiry is dict.NextExpiry for a key as it was loaded. A failed read ends the attempt.
func (a *Attempt) nextFieldExpiry(k *key, after int64) int64 {
	if !k.state.Value.HasFieldTimes() {
		return 0
	}
	defer recoverInterrupt()
	a.level = Content // a scan names the revision
	name := k.op.Key
	hash := kv.Inspect(remote{a}, name.DB, k.now).Open([]byte(name.Name), kv.Hash)
	return dict.NextExpiry(hash, after)
}

// observeAllFields makes validation fail once any further field of a hash has expired. So a
// hash whose fields keep expiring can be copied, counted or listed only under a hold.
func (a *Attempt) observeAllFields(k *key) {
	k.commitBefore(a.nextFieldExpiry(k, k.now))
}

// observeListedFields follows a command, whose reply may depend on fields that it has not named.
func (a *Attempt) observeListedFields(cmd kv.Command, keys []kv.Key) {
	switch cmd.Name() {
	case "hlen", "hgetall", "hkeys", "hvals", "hscan", "hrandfield", "dump":
		a.observeAllFields(a.use(keys[0]))
	}
}
