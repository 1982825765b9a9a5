package zset_test

import _ "shardkv/internal/kv/commands" // an internal test file could not import it
