package txnload

import (
	"fmt"
	"slices"
)

// skewWorkload has each client watch all keys and set only its own, to the largest value
// plus one. The writes never overlap, so only WATCH keeps two from writing one number.
func skewWorkload(prefix string) workload {
	keys, committed := keyNames(prefix+"skew", clientsEach), make([][]int64, clientsEach)
	advance := func(c *client) bool {
		values := c.watch(keys...)
		if values == nil {
			return false
		}
		next := slices.Max(values) + 1
		if c.exec(command("SET", keys[c.id], fmt.Sprint(next))).Reply == nil {
			return false
		}
		committed[c.id] = append(committed[c.id], next)
		return true
	}
	return workload{
		name:       "skew",
		setup:      setAll(keys, 0),
		operations: []operation{{"WATCH", advance}},
		finish: func(c *client) []string {
			c.load.report(checkSkew(committed))
			return keys
		},
	}
}

// checkSkew takes the numbers that each client has committed.
func checkSkew(committed [][]int64) error {
	writer := map[int64]int{}
	for id, values := range committed {
		for _, v := range values {
			if other, taken := writer[v]; taken {
				return fmt.Errorf("write skew: clients %d and %d both committed %d", other, id, v)
			}
			writer[v] = id
		}
	}
	return nil
}
