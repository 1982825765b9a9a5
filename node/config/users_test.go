package config

import (
	"errors"
	"strings"
	"testing"
	"time"
)

const firstUser = "[[users]]\nname = 'a'\npasswords = ['p']\naccess = 'read'\n"

func TestFaultOfUserNamesItsLine(t *testing.T) {
	for second, want := range map[string]int{
		"name = 'b'\npasswords = ['p']\naccess = 'all'\n":  8,
		"name = 'b'\nkeys = 7\n":                           7,
		"name = 'b'\naccess = 'read'\n":                    5, // a missing key has its table's line
		"access = 'read'\npasswords = ['p']\nname = 'a'\n": 8,
	} {
		_, err := parseForTest(firstUser + "[[users]]\n" + second)
		if e, ok := errors.AsType[*Error](err); !ok || e.Faults[0].Line != want {
			t.Errorf("%q: %v, want line %d", second, err, want)
		}
	}
}

func TestRulesOfRedisInAFileAreWarnings(t *testing.T) {
	for text, want := range map[string]string{
		firstUser + "keys = ['~app:*']":     "keys takes plain patterns",
		firstUser + "keys = ['%R~app:*']":   "keys takes plain patterns",
		firstUser + "channels = ['&app:*']": "channels takes plain patterns",
	} {
		c, err := parseForTest(text)
		if warnings := strings.Join(c.Warnings(), "\n"); err != nil || !strings.Contains(warnings, want) {
			t.Errorf("%q: %v, %q", text, err, warnings)
		}
	}
}

func TestUnitsOfOtherPrograms(t *testing.T) {
	c, err := parseForTest("[memory]\ntotal = '1Gi'\n[cluster]\nreplace_after = '1d'\n[groups]\ncompare_interval = '1d12h'\n")
	if err != nil || c.Memory.Total != 1<<30 || c.Cluster.ReplaceAfter != 24*time.Hour || c.Groups.CompareInterval != 36*time.Hour {
		t.Errorf("%v: %+v", err, c)
	}
}

func parseForTest(text string) (Config, error) { return Parse("f", []byte(text), testHost) }
