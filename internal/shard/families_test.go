package shard

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"shardkv/internal/wire"
)

func someFamilies(t *testing.T) *Families {
	f, err := ParseFamilies([][]string{{"bull:{}:*"}, {"queues", "queue:default", "q:*"}, {"{}\x06\x16*"}, {"user:{}:profile"}, {"bull:late:*"}})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestFamilies(t *testing.T) {
	f := someFamilies(t)
	for key, like := range map[string]string{
		"bull:mail:1:logs": "mail", "bull:mail:": "mail", "bull:late:1": "late", "bull::x:y": ":x", "bull:{a}:wait": "a",
		"bull:mail": "bull:mail", "bull:": "bull:", "bull::x": "bull::x", "": "",
		"queues": "queues", "queue:default": "queues", "queue:default2": "queue:default2", "q:": "queues", "q:{x}": "x", "q:{}": "queues",
		"celery\x06\x163": "celery", "a\x06\x16b\x06\x16": "a", "\x06\x163": "\x06\x163",
		"user:1:2:profile": "1:2", "user::profile": "user::profile", "user:1:profiles": "user:1:profiles",
	} {
		if f.Slot([]byte(key)) != Slot([]byte(like)) {
			t.Errorf("%q does not hash like %q", key, like)
		}
		if (*Families)(nil).Slot([]byte(key)) != Slot([]byte(key)) {
			t.Errorf("%q has moved without families", key)
		}
	}
	for key, want := range map[string]string{"bull:mail:1": "bull:mail:*", "queue:default": "queues", "other": ""} {
		if got := f.Name([]byte(key)); got != want {
			t.Errorf("%q is of the family %q, want %q", key, got, want)
		}
	}
}

func TestBadFamilies(t *testing.T) {
	for _, list := range [][]string{{}, {""}, {"*"}, {"a*b"}, {"a{}*"}, {"{}:{}"}, {"{a}:*"}, {strings.Repeat("x", 257)}, strings.Split(strings.Repeat("x", 65), "")} {
		if _, err := ParseFamilies([][]string{list}); err == nil {
			t.Errorf("%q is accepted", list)
		}
	}
}

func TestFamiliesTravelWithAConfig(t *testing.T) {
	c := Empty(4)
	plain := c.Append(nil)
	c.Families = someFamilies(t)
	r := wire.NewReader(c.Clone().Append(nil))
	if got := ReadConfig(r); r.Close() != nil || !reflect.DeepEqual(got, c) || plain[0] != configVersion {
		t.Errorf("%+v, %v", got, r.Close())
	}
	var decoded *Families
	text, _ := json.Marshal(c.Families)
	if err := json.Unmarshal(text, &decoded); err != nil || !decoded.Equal(c.Families) {
		t.Errorf("%s: %v", text, err)
	}
}
