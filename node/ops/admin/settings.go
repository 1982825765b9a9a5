package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/base/timespan"
	"shardkv/internal/transport"
	"shardkv/node/config"
	"shardkv/node/peers/peercall"
)

var settingsCall = peercall.New(transport.KindClusterKeys, peercall.Empty, peercall.JSON[map[string]string]())

// ServeSettings tells the other nodes the [cluster] keys that are in force here. It leaves out
// those whose difference is refused, or has a message of its own.
func (a *Service) ServeSettings(inForce func() config.Cluster) {
	settingsCall.Handle(a.net, func(context.Context, string, peercall.None) (map[string]string, error) {
		k := inForce()
		replaceAfter := "never"
		if k.ReplaceAfter > 0 {
			replaceAfter = timespan.Format(k.ReplaceAfter)
		}
		return map[string]string{
			"colocate":        strconv.FormatBool(k.Colocate),
			"max_groups":      strconv.Itoa(k.MaxGroups),
			"min_groups":      strconv.Itoa(max(k.MinGroups, 1)),
			"rebalance_after": timespan.Format(cmp.Or(k.RebalanceAfter, time.Minute)),
			"replace_after":   replaceAfter,
		}, nil
	})
}

// differingSettings names each [cluster] key on which the nodes that answer disagree.
func (a *Service) differingSettings(ctx context.Context) (lines []string) {
	answers := askAll(ctx, a, settingsCall)
	for key := range answers[a.id.Node()] {
		names := map[string][]string{}
		for node, settings := range answers {
			names[settings[key]] = append(names[settings[key]], a.peers.Name(node))
		}
		var parts []string
		for _, value := range slices.Sorted(maps.Keys(names)) {
			slices.Sort(names[value])
			parts = append(parts, value+" on "+strings.Join(names[value], ", "))
		}
		if len(parts) > 1 {
			lines = append(lines, fmt.Sprintf("the nodes differ in cluster.%s (%s): set the same value on all", key, strings.Join(parts, "; ")))
		}
	}
	slices.Sort(lines)
	return lines
}
