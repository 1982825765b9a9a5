// Package geo implements places on the globe. They are members of a sorted set, with the
// geohashes that Redis uses as their scores.
//
// A search that stores its result is logged, so it must give the same bits on every
// processor. The trigonometry is therefore that of package libm, and a product that is added
// to something is first converted to float64, which keeps the compiler from fusing the two.
package geo

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
	"strings"

	"shardkv/internal/kv"
	"shardkv/internal/kv/zset"
	"shardkv/internal/version"
)

const (
	areaSyntax   = "FROMMEMBER member | FROMLONLAT longitude latitude BYRADIUS radius unit | BYBOX width height unit"
	orderSyntax  = " [ASC | DESC] [COUNT n [ANY]]"
	detailSyntax = orderSyntax + " [WITHCOORD] [WITHDIST] [WITHHASH]"
	storeSyntax  = " [STORE key | STOREDIST key]"
)

// Commands are those on places.
var Commands = []kv.Spec{
	{Op: 228, Version: version.V3, Name: "geoadd", Arity: -5, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey, Run: geoadd, Event: kv.EventZAdd,
		RowsPerArg: 1,
		Doc: kv.Doc{Group: "geo", Since: "3.2.0", Syntax: "key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
			Summary: "Stores places in a sorted set and counts the new ones."}},
	{Op: 229, Version: version.V3, Name: "geopos", Arity: -2, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: eachMember(point.reply, kv.NilArray),
		Doc: kv.Doc{Group: "geo", Since: "3.2.0", Syntax: "key [member ...]", Summary: "Reads longitudes and latitudes."}},
	{Op: 230, Version: version.V3, Name: "geohash", Arity: -2, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: eachMember(point.geohash, kv.Nil),
		Doc: kv.Doc{Group: "geo", Since: "3.2.0", Syntax: "key [member ...]", Summary: "Reads places as standard geohashes."}},
	{Op: 231, Version: version.V3, Name: "geodist", Arity: -4, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: geodist,
		Doc: kv.Doc{Group: "geo", Since: "3.2.0", Syntax: "key member member [M | KM | FT | MI]", Summary: "Measures the distance between two places."}},
	{Op: 232, Version: version.V3, Name: "geosearch", Arity: -7, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: searchForm.run,
		Doc: kv.Doc{Group: "geo", Since: "6.2.0", Syntax: "key " + areaSyntax + detailSyntax,
			Summary: "Lists the places in a circle or a box. The unit is M, KM, FT or MI."}},
	{Op: 233, Version: version.V3, Name: "geosearchstore", Arity: -8, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.TwoKeys,
		Run: searchStoreForm.run, Weight: kv.WeighCopy, Event: kv.EventGeoSearchStore,
		Doc: kv.Doc{Group: "geo", Since: "6.2.0", Syntax: "destination source " + areaSyntax + orderSyntax + " [STOREDIST]",
			Summary: "Stores the result of GEOSEARCH, as places or with distances as scores."}},
	{Op: 234, Version: version.V3, Name: "georadius", Arity: -6, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey,
		Run: radiusForm.run, FindKeys: radiusForm.keys, Reads: storesNothing, Weight: kv.WeighCopy, Event: kv.EventGeoRadiusStore,
		Doc: kv.Doc{Group: "geo", Since: "3.2.0", Syntax: "key longitude latitude radius unit" + detailSyntax + storeSyntax,
			Summary: "Lists or stores the places around a point."}},
	{Op: 235, Version: version.V3, Name: "georadius_ro", Arity: -6, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: radiusForm.run,
		Doc: kv.Doc{Group: "geo", Since: "3.2.10", Syntax: "key longitude latitude radius unit" + detailSyntax, Summary: "Like GEORADIUS, without STORE."}},
	{Op: 236, Version: version.V3, Name: "georadiusbymember", Arity: -5, Flags: kv.FlagsGrow | kv.FlagWakes, Keys: kv.OneKey,
		Run: memberForm.run, FindKeys: memberForm.keys, Reads: storesNothing, Weight: kv.WeighCopy, Event: kv.EventGeoRadiusStore,
		Doc: kv.Doc{Group: "geo", Since: "3.2.0", Syntax: "key member radius unit" + detailSyntax + storeSyntax,
			Summary: "Lists or stores the places around a member."}},
	{Op: 237, Version: version.V3, Name: "georadiusbymember_ro", Arity: -5, Flags: kv.FlagReadOnly, Keys: kv.OneKey, Run: memberForm.run,
		Doc: kv.Doc{Group: "geo", Since: "3.2.10", Syntax: "key member radius unit" + detailSyntax, Summary: "Like GEORADIUSBYMEMBER, without STORE."}},
}

func geoadd(s *kv.Stage) kv.Reply {
	var nx, xx, ch bool
	args := s.Args[1:]
	for ; len(args) > 0; args = args[1:] {
		if kv.IsWord(args[0], "NX") {
			nx = true
		} else if kv.IsWord(args[0], "XX") {
			xx = true
		} else if kv.IsWord(args[0], "CH") {
			ch = true
		} else {
			break
		}
	}
	if len(args) == 0 || len(args)%3 != 0 || nx && xx {
		return s.Fail(kv.TextSyntax)
	}
	scores := make([]float64, len(args)/3)
	for i := range scores {
		scores[i] = pointArg(s, args[3*i], args[3*i+1]).score()
	}
	set, n := zset.Open(s, s.Args[0]), int64(0)
	for i := 0; i < len(scores) && !s.Failed(); i++ {
		if added, changed := set.Put(args[3*i+2], scores[i], nx, xx); added || changed && ch {
			n++
		}
	}
	return kv.IntReply(n)
}

// eachMember is the handler of a command "key [member ...]".
func eachMember(describe func(point) kv.Reply, missing kv.Kind) func(*kv.Stage) kv.Reply {
	return func(s *kv.Stage) kv.Reply {
		set, items := zset.Open(s, s.Args[0]), make([]kv.Reply, len(s.Args)-1)
		for i, member := range s.Args[1:] {
			items[i].Kind = missing
			if score, ok := set.Score(member); ok {
				items[i] = describe(pointOf(score))
			}
		}
		return kv.ArrayOf(items...)
	}
}

func geodist(s *kv.Stage) kv.Reply {
	unit := 1.0
	if len(s.Args) > 4 {
		return s.Fail(kv.TextSyntax)
	} else if len(s.Args) == 4 {
		unit = unitArg(s, s.Args[3])
	}
	set := zset.Open(s, s.Args[0])
	from, hasFrom := set.Score(s.Args[1])
	to, hasTo := set.Score(s.Args[2])
	if !hasFrom || !hasTo {
		return kv.Reply{}
	}
	return distanceReply(distance(pointOf(from), pointOf(to)) / unit)
}

func numberArg(s *kv.Stage, arg []byte, text string) float64 {
	f, _, inRange := zset.ParseDouble(arg)
	if !inRange {
		s.Fail(text)
	}
	return f
}

func pointArg(s *kv.Stage, lon, lat []byte) point {
	p := point{numberArg(s, lon, kv.TextNotFloat), numberArg(s, lat, kv.TextNotFloat)}
	if math.Abs(p.lon) > maxLon || math.Abs(p.lat) > maxLat {
		s.Fail("ERR invalid longitude,latitude pair " + strings.NewReplacer("+", "", "I", "i").Replace(fmt.Sprintf("%f,%f", p.lon, p.lat)))
		return point{}
	}
	return p
}

var metersIn = map[string]float64{"m": 1, "km": 1000, "ft": 0.3048, "mi": 1609.34}

func unitArg(s *kv.Stage, arg []byte) (meters float64) {
	if meters = kv.Lookup(metersIn, arg); meters == 0 {
		s.Fail("ERR unsupported unit provided. please use M, KM, FT, MI")
	}
	return meters
}

func (p point) reply() kv.Reply { return kv.ArrayOf(degreesReply(p.lon), degreesReply(p.lat)) }

func degreesReply(degrees float64) kv.Reply {
	text := bytes.TrimRight(strconv.AppendFloat(nil, degrees, 'f', 17, 64), "0")
	return kv.Reply{Kind: kv.Double, Data: bytes.TrimSuffix(text, []byte("."))}
}

// distanceReply has four decimals, and is a string in RESP3 too.
func distanceReply(d float64) kv.Reply {
	n := int64(math.RoundToEven(d * 10_000))
	return kv.BulkReply(fmt.Appendf(nil, "%d.%04d", n/10_000, n%10_000))
}
