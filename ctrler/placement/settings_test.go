package placement

import (
	"reflect"
	"testing"

	"shardkv/internal/feed"
	"shardkv/internal/settings"
	"shardkv/internal/version"
)

func TestSettingsAreKept(t *testing.T) {
	r := newReplica(t, 4, Balanced)
	if r.step(t, Upgrade{version.V2}); r.step(t, settings.Change{Events: "AK"}).Refused == nil {
		t.Fatal("accepted at version 2")
	}
	for _, c := range []Command{Upgrade{version.V3}, settings.Change{Events: "AK"}, settings.Change{Events: "xE"}} {
		r.step(t, c)
	}
	r.create(t, 1)
	loaded, err := Load(r.rows)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{r.state, loaded} {
		if got := s.Settings(); got != (settings.Settings{Num: 2, Events: "xE"}) {
			t.Errorf("got %v", got)
		}
	}
}

func TestCachesAreKept(t *testing.T) {
	r := newReplica(t, 4, Balanced)
	first := settings.Caches{}.With(settings.Cache{DB: 200, Size: 1 << 40}, 1000)
	second := first.With(settings.Cache{DB: 1, Size: 1 << 20, Volatile: true}, 0)
	r.step(t, Upgrade{version.V5})
	if r.step(t, settings.CacheEdit{To: first}).Refused == nil {
		t.Fatal("accepted at version 5")
	}
	r.step(t, Upgrade{version.V6})
	r.step(t, settings.CacheEdit{To: first})
	r.step(t, settings.CacheEdit{From: first.Num, To: second})
	r.step(t, settings.CacheEdit{From: first.Num, To: settings.Caches{Num: 2000}}) // overtaken
	loaded, err := Load(r.rows)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{r.state, loaded} {
		if got := s.Caches(); !reflect.DeepEqual(got, second) {
			t.Errorf("got %v", got)
		}
	}
}

func TestFeedsAreKept(t *testing.T) {
	r := newReplica(t, 4, Balanced)
	f, err := settings.FeedSpec{Key: "changes", Match: []string{"user:*"}, Events: []string{"del"}}.Parse()
	if err != nil {
		t.Fatal(err)
	}
	list := feed.List{}.With(f, 1000)
	r.step(t, Upgrade{version.Feeds - 1})
	if r.step(t, settings.FeedEdit{To: list}).Refused == nil {
		t.Fatal("accepted before its version")
	}
	r.step(t, Upgrade{version.Feeds})
	r.step(t, settings.FeedEdit{To: list})
	r.step(t, settings.FeedEdit{To: feed.List{Num: 2000}}) // overtaken
	loaded, err := Load(r.rows)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*State{r.state, loaded} {
		if got := s.Feeds(); !reflect.DeepEqual(got, list) || s.Caches().Num != 0 {
			t.Errorf("got %v, and the caches %v", got, s.Caches())
		}
	}
}
