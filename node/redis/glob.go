package redis

import "shardkv/internal/glob"

func match(pattern, s []byte, foldCase bool) bool { return glob.Match(pattern, s, foldCase) }
