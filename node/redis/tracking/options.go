//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package tracking

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Limits of one client's prefixes.
const (
	MaxPrefixes    = 1024
	MaxPrefixBytes = 1024
)

// Options are those of CLIENT TRACKING ON.
type Options struct {
	Broadcast, OptIn, OptOut, NoLoop bool

	Prefixes   []string
	Redirect   *Client // receives the invalidations; nil: the client itself
	RedirectID int64
}

// after returns the options that hold once o is given to a client that has old, which is nil
// if it does not track.
func (o Options) after(old *Options) (*Options, error) {
	const reenable = " before disabling tracking for this client, and then re-enabling it with a different mode."
	switch {
	case !o.Broadcast && len(o.Prefixes) > 0:
		return nil, errors.New("ERR PREFIX option requires BCAST mode to be enabled")
	case old != nil && old.Broadcast != o.Broadcast:
		return nil, errors.New("ERR You can't switch BCAST mode on/off" + reenable)
	case o.Broadcast && (o.OptIn || o.OptOut):
		return nil, errors.New("ERR OPTIN and OPTOUT are not compatible with BCAST")
	case o.OptIn && o.OptOut:
		return nil, errors.New("ERR You can't use both OPTIN and OPTOUT")
	case old != nil && (o.OptIn && old.OptOut || o.OptOut && old.OptIn):
		return nil, errors.New("ERR You can't switch OPTIN/OPTOUT mode" + reenable)
	}
	var existing []string
	if old != nil {
		existing = old.Prefixes
	}
	if err := checkPrefixes(o.Prefixes, existing); err != nil {
		return nil, err
	}
	if o.Broadcast && (len(o.Prefixes) == 0 || slices.Contains(existing, "")) {
		o.Prefixes, existing = []string{""}, nil
	}
	o.Prefixes = slices.Sorted(slices.Values(slices.Concat(existing, o.Prefixes)))
	return &o, nil
}

// bytes returns the memory that the prefixes take.
func (o *Options) bytes() (n int64) {
	for _, p := range o.Prefixes {
		n += int64(len(p) + itemBytes)
	}
	return n
}

func checkPrefixes(given, existing []string) error {
	const text = "ERR Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must not overlap."
	if len(given)+len(existing) > MaxPrefixes || slices.ContainsFunc(given, func(p string) bool { return len(p) > MaxPrefixBytes }) {
		return fmt.Errorf("ERR a connection may track %d prefixes of %d bytes: use fewer and shorter ones", MaxPrefixes, MaxPrefixBytes)
	}
	for i, p := range given {
		overlaps := func(q string) bool { return strings.HasPrefix(p, q) || strings.HasPrefix(q, p) }
		if at := slices.IndexFunc(existing, overlaps); at >= 0 {
			return fmt.Errorf(text, p, "an existing", existing[at])
		}
		if at := slices.IndexFunc(given[i+1:], overlaps); at >= 0 {
			return fmt.Errorf(text, p, "another provided", given[i+1+at])
		}
	}
	return nil
}
