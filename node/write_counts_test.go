package node

import "testing"

func TestWritesAreCountedByWay(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 3, 2, 1)
		client := c.connect(2, 0)
		for _, row := range []struct {
			operation string
			want      map[string]float64
		}{
			{"SET a 1; GET a; SET a 2", map[string]float64{"writes_total": 2, "writes_total/batch": 2}},
			{"MGET a@1 b@2", map[string]float64{"writes_total": 0}},
			{"MULTI; INCR a@1; INCR b@1; EXEC", map[string]float64{"writes_total": 1, "writes_total/wide": 1}},
			{"MSET a@1 1 b@2 2", map[string]float64{"writes_total": 1, "writes_total/spanning": 1}},
			{"EVAL return(1) 1 a@1", map[string]float64{"writes_total": 1, "writes_total/forwarded": 1}},
			{"MULTI; RENAME a@1 c@2; EXEC", map[string]float64{"write_refusals_total/spanning": 1, "writes_total/transaction": 1}},
		} {
			before := c.counters()
			if err := client.run(row.operation, 0, nil); err != nil {
				t.Fatal(err)
			}
			after := c.counters()
			for name, want := range row.want {
				if got := after[name] - before[name]; got != want {
					t.Errorf("%s: %s grew by %v, want %v", row.operation, name, got, want)
				}
			}
		}
	})
}
