package users

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/settings"
	"shardkv/internal/tooling/calltest"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/version"
	"shardkv/node/access/acl"
)

// cluster is a ctrler and the nodes that run.
type cluster struct {
	t       *testing.T
	dir     string
	network calltest.Network
	version version.Cluster
	nodes   map[string]*Service
	down    bool // the ctrler has no majority

	mu    sync.Mutex
	users settings.Users
}

func newCluster(t *testing.T, v version.Cluster) *cluster {
	return &cluster{t: t, dir: t.TempDir(), version: v, nodes: map[string]*Service{}}
}

func (c *cluster) UsersID() uint64     { return c.users.ID }
func (c *cluster) Answers() bool       { return !c.down }
func (c *cluster) Removed(string) bool { return false }

func (c *cluster) EditUsers(_ context.Context, _ settings.Users, e settings.UserEdit) (settings.Users, bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.down {
		return settings.Users{}, false, errNoCtrler
	}
	admitted := c.users.Admits(e)
	if admitted && len(e.Swaps) > 0 {
		c.users = c.users.With(e)
	}
	return c.users, admitted, nil
}

// fileWith returns the accounts of a file from `shardkv init`.
func fileWith(password string, stored bool) []acl.Account {
	app := acl.Account{User: acl.User{Name: "app", Access: acl.Write}, Passwords: []acl.Hash{acl.Sum(password)}, Initial: stored}
	return append(acl.DefaultAccounts("admin"), app)
}

// start starts or restarts a node, and lets it ask the ctrler.
func (c *cluster) start(name string, file []acl.Account) *Service {
	s := New(Config{
		Name: name, ID: name, Path: filepath.Join(c.dir, name), Table: acl.NewTable(file), Changed: func() {},
		Ctrler: c, Network: c.network.Port(name), Log: slog.New(slog.DiscardHandler),
		Version: func() version.Cluster { return c.version },
		Peers: func() []string {
			return slices.DeleteFunc(slices.Collect(maps.Keys(c.nodes)), func(other string) bool { return other == name })
		},
	})
	s.started = time.Time{}
	c.nodes[name] = s
	if err := s.Refresh(c.t.Context()); (err != nil) != c.down {
		c.t.Fatalf("%s fetches the users: %v", name, err)
	}
	return s
}

func (c *cluster) logIn(s *Service, password string) *acl.Login {
	if s.AwaitUser(c.t.Context(), "app") != nil {
		return nil
	}
	return s.config.Table.Authenticate("app", password)
}

// wantPassword checks at each node that app logs in with this password and no other. "" means with none.
func (c *cluster) wantPassword(want string) {
	c.t.Helper()
	for name, s := range c.nodes {
		for _, password := range []string{"first", "second", "other"} {
			if works := c.logIn(s, password) != nil; works != (password == want) {
				c.t.Errorf("at %s, %q logs in: %v", name, password, works)
			}
		}
	}
}

func (c *cluster) change(s *Service, password string) {
	c.t.Helper()
	if err := s.Set(c.t.Context(), admin, "app", []string{"resetpass", ">" + password}); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) delete(s *Service) {
	c.t.Helper()
	if deleted, err := s.Delete(c.t.Context(), admin, []string{"app"}); deleted != 1 {
		c.t.Fatalf("deleted %d users: %v", deleted, err)
	}
}

func TestInitialUserIsStoredAtVersion9(t *testing.T) {
	c := newCluster(t, version.V8)
	a := c.start("a", fileWith("first", true))
	b := c.start("b", fileWith("first", false))
	login := c.logIn(a, "first")
	wantRefusal := func() {
		t.Helper()
		if err := a.Set(t.Context(), admin, "app", nil); !strings.Contains(fmt.Sprint(err), "still in the nodes' files") {
			t.Errorf("ACL SETUSER: %v", err)
		}
		c.wantPassword("first")
	}
	wantRefusal()
	if len(c.users.Records) != 2 || c.users.Records["fa"][1:] != c.users.Records["fb"][1:] {
		t.Errorf("version 8 has the records %q", c.users.Records)
	}
	c.version = version.V9
	wantRefusal()

	b.config.Table.Replace(fileWith("first", true))
	c.change(a, "second")
	c.wantPassword("second")
	if login.Revoked() || !login.User().Stored {
		t.Errorf("the open connection has the user %+v", login.User())
	}
	if warnings := append(a.Warnings(nil, ""), a.FileWarnings()...); len(warnings) > 0 {
		t.Errorf("status warns: %q", warnings)
	}
}

func TestDeletedInitialUserStaysDeleted(t *testing.T) {
	c := newCluster(t, version.V9)
	a := c.start("a", fileWith("first", true))
	late := settings.UserEdit{ID: 1, Swaps: a.initialSwaps(settings.Users{})}
	c.delete(a)
	if _, applied, _ := c.EditUsers(t.Context(), settings.Users{}, late); applied {
		t.Error("the ctrler has applied a late edit that stores the user")
	}
	c.start("a", fileWith("first", true))
	c.start("new", fileWith("other", true))
	c.wantPassword("")
}

func TestStoredUserWinsOverAnInitialOne(t *testing.T) {
	c := newCluster(t, version.V9)
	a := c.start("a", acl.DefaultAccounts("admin"))
	if err := a.Set(t.Context(), admin, "app", []string{"on", ">second"}); err != nil {
		t.Fatal(err)
	}
	c.start("a", fileWith("first", true))
	c.wantPassword("second")
}

func TestOldPasswordStaysOutWithoutTheCtrler(t *testing.T) {
	c := newCluster(t, version.V9)
	file := fileWith("first", true)
	c.start("away", file)
	delete(c.nodes, "away")
	c.change(c.start("a", file), "second")

	c.down = true
	clear(c.nodes)
	if err := c.start("empty", file).AwaitUser(t.Context(), "app"); err == nil {
		t.Error("a node without a copy decides on a login")
	}
	c.wantPassword("")
	clear(c.nodes)
	login := c.logIn(c.start("away", file), "first") // It is alone, and cannot know better.
	c.start("a", file)
	c.start("empty", file)
	c.wantPassword("second")
	if !login.Revoked() {
		t.Error("the connection with the old password stays open")
	}
}

func TestEditOfAStoredTableIsReported(t *testing.T) {
	c := newCluster(t, version.V9)
	a := c.start("a", fileWith("first", true))
	a.config.Table.Replace(fileWith("second", true))
	c.wantPassword("first")
	if warnings := a.FileWarnings(); !strings.Contains(fmt.Sprint(warnings), "has no effect") {
		t.Errorf("the warnings are %q", warnings)
	}
	c.change(a, "second")
	if warnings := a.FileWarnings(); len(warnings) > 0 {
		t.Errorf("after the same change, the warnings are %q", warnings)
	}
}

func TestInitialUserInRestoresAndPromotions(t *testing.T) {
	for _, test := range []struct{ saved, here, restored, promoted string }{
		{"changed", "unchanged", "second", "second"},
		{"changed", "changed", "other", "second"},
		{"changed", "deleted", "", "second"},
		{"deleted", "unchanged", "", ""},
		{"deleted", "changed", "other", ""},
		{"in the files", "unchanged", "first", "first"},
		{"in the files", "changed", "other", "other"},
	} {
		t.Run(test.saved+" over "+test.here, func(t *testing.T) {
			prepare := func(state, password string) (*cluster, *Service) {
				c := newCluster(t, version.V9)
				s := c.start("a", fileWith("first", state != "in the files"))
				switch state {
				case "changed":
					c.change(s, password)
				case "deleted":
					c.delete(s)
				}
				return c, s
			}
			_, source := prepare(test.saved, "second")
			saved := backup.Settings{Cluster: "source", Users: source.Export(t.Context())}

			c, s := prepare(test.here, "other")
			if _, _, err := s.Restore(t.Context(), admin.User, saved, false); err != nil {
				t.Fatal(err)
			}
			c.wantPassword(test.restored)

			c, s = prepare(test.here, "other")
			if _, err := s.Replace(t.Context(), admin.User, saved.Users); err != nil {
				t.Fatal(err)
			}
			c.wantPassword(test.promoted)
		})
	}
}

// If the digest changes, status takes the table of every initial user for edited.
func TestVersion9OriginIsUnchanged(t *testing.T) {
	c := newCluster(t, version.V9)
	a := c.start("a", fileWith("first", true))
	formattest.Bytes(t, []byte(c.users.Records["oapp"]), "unchanged 5c0264e6238a320b")
	c.delete(a)
	formattest.Bytes(t, []byte(c.users.Records["oapp"]), "changed 5c0264e6238a320b")
}
