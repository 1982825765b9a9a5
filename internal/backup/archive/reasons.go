package archive

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"shardkv/internal/backup/delta"
)

// noteNewChain says why a full point follows other points.
func (w *Writer) noteNewChain(reason string) {
	w.o.note("a new chain begins with a full point: " + reason)
}

// warnOfNewChain is noteNewChain for a chain that cannot be read.
func (w *Writer) warnOfNewChain(cause error) {
	if damage, ok := errors.AsType[damageError](cause); ok {
		cause = damage // without the advice for a restore
	}
	w.o.Warn(fmt.Sprintf("%v, so a new chain begins: `backup verify` shows which older points can be restored", cause))
}

// noteWholeGroups says why some or all groups have sent all their keys, although there is a parent.
func (w *Writer) noteWholeGroups(cut *delta.Cut) {
	noParent := cut.NoParent()
	groups := map[string][]string{} // by reason
	for _, gid := range slices.Sorted(maps.Keys(noParent)) {
		reason := noParent[gid]
		groups[reason] = append(groups[reason], fmt.Sprint("group ", gid))
	}
	var reasons []string
	for _, reason := range slices.Sorted(maps.Keys(groups)) {
		reasons = append(reasons, fmt.Sprintf("in %s, %.200s", strings.Join(groups[reason], ", "), reason))
	}
	switch {
	case len(reasons) > 0 && cut.Whole():
		w.noteNewChain(strings.Join(reasons, "; "))
	case len(reasons) > 0:
		w.o.note("this increment holds some groups whole: " + strings.Join(reasons, "; "))
	case cut.Whole():
		w.noteNewChain("every shard has moved since the last point")
	}
}
