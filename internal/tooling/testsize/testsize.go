// Package testsize chooses between the short and the long form of a test.
//
// The short form is the default, so that go test ./... is quick. SHARDKV_TEST=long
// selects the long form, which the release check and the long checks run. A long form
// includes all that its short form does. Tests that pin a release's behaviour have only one form.
package testsize

import (
	"fmt"
	"os"
	"testing"
)

const variable = "SHARDKV_TEST"

// Long reports whether tests run in their long form.
func Long() bool {
	value := os.Getenv(variable)
	if value != "" && value != "long" {
		// A typo must not let a release pass on the short forms.
		panic(fmt.Sprintf("%s is %q: set it to long, or leave it unset", variable, value))
	}
	return value == "long"
}

// Pick returns the number of rounds, the size or the cases of the form that runs.
func Pick[T any](short, long T) T {
	if Long() {
		return long
	}
	return short
}

// LongOnly skips a test that has no short form, unless the long forms run.
func LongOnly(t testing.TB) {
	t.Helper()
	if !Long() {
		t.Skipf("runs with %s=long", variable)
	}
}
