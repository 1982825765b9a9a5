package sim

import "testing"

func TestPatchSearch(t *testing.T) {
	const pkg = "node/router/delivery"
	const search, locator = pkg + "/search.go", pkg + "/locator.go"
	killPatchesIn(t, "shardkv/"+pkg, "TestLocatorFindsEveryShard", []patch{
		{"every hint is followed", search, "case s.isNew(r.hint):", "case r.hint != 0 && !r.pulling:", "LOST"},
		{"donors are not asked", search, "case donor >= 0:", "case false:", "LOST"},
		{"a recipient is asked for ever", search, " && age < DetourFor", "", "LOST"},
		{"a search leaves a recipient at once", search, "age < handoverWait", "false", "PAUSE"},
		{"a group without a leader ends the search", locator, "l.refused(s, refusal{from: from})", "", "LOST"},
		{"an idle shard is looked for again", locator, "|| d.found &&", "|| false &&", "FORGOTTEN"},
	})
}
