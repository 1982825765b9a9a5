package tiny

import (
	"strings"
	"testing"
)

// TestTablesFitTheSource notices a renamed declaration without a build or a Redis.
func TestTablesFitTheSource(t *testing.T) {
	s, err := readSource()
	if err != nil {
		t.Fatal(err)
	}
	if err := applyTables(s); err != nil {
		t.Fatal(err)
	}
	for name, err := range map[string]error{
		"kv.goneConstant": s.setConstant("kv.goneConstant", 1),
		"kv.goneFunction": s.prepend("kv.goneFunction", ""),
		"goneUse":         s.replaceUses("main.main", "goneUse", 1),
	} {
		if err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("a row for %s gives %v, want an error that names it", name, err)
		}
	}
}
