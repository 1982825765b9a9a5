package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

const sampleKey = "AAECAwQFBgcICQoLDA0ODw=="

// parseWithEnv parses text beside some secret files. env is NAME=VALUE;… without the prefix.
func parseWithEnv(t *testing.T, text, env string) (Config, error) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"one": "\ufeffopen sesame\r\n\r\n", "two": "sesame1\nsesame2", "key": sampleKey + "\n", "empty": "\n", "utf16": "a\x00",
		"comment": "sesame\r\n\n# old\r\n", "indented": "\t#\n" + sampleKey,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h := Host{Name: "a", Env: map[string]string{}}
	for pair := range strings.SplitSeq(env, ";") {
		name, value, _ := strings.Cut(pair, "=")
		h.Env[envPrefix+name] = value
	}
	return Parse(filepath.Join(dir, "f.toml"), []byte(text), h)
}

func TestEnvAndSecretFiles(t *testing.T) {
	const user = "[[users]]\nname='app'\naccess='read'\n"
	for _, c := range []struct{ file, env, same string }{
		{"name='x'", "NAME=007\r", "name='007'"},
		{"listen.peer='h:1'", "LISTEN_CLIENT=[::1]:2", "listen={peer='h:1',client='[::1]:2'}"},
		{"", "CLUSTER_GROUP_REPLICAS=3", "cluster.group_replicas=3"},
		{"", "ROLES_CTRLER=False;ROLES_GROUPS=2, 3", "roles={ctrler=false,groups=[2,3]}"},
		{"", "LISTEN_UNPROTECTED=Peer, gossip", "listen.unprotected=['peer','gossip']"},
		{"", "ROLES_GROUPS=[]", "roles.groups=[]"},
		{"", "GOSSIP_JOIN=[::1]:1,b", "gossip.join=['[::1]:1','b']"},
		{"", `GOSSIP_JOIN=["a", "b"]`, "gossip.join=['a','b']"},
		{"", "CLIENT_TIMEOUT=2s;CLIENT_PASSWORD='1", `client={timeout='2s',password="'1"}`},
		{"client.password='p'", "CLIENT_PASSWORD=", "client.password='p'"},
		{"client.password='p'", "CLIENT_PASSWORD_FILE=one", "client.password='open sesame'"},
		{"client.password_file='absent'", "CLIENT_PASSWORD=p", "client.password='p'"},
		{"gossip={key='',key_file='key',accept_keys_file='empty'}", "", "gossip.key='" + sampleKey + "'"},
		{user + "passwords_file='two'", "", user + "passwords=['sesame1','sesame2']"},
		{"", "USERS=[{name='app',access='read',passwords_file='one'}]", user + "passwords=['open sesame']"},
		{"", "ADDR=x;PASSWORD=x;USER=x;CA=x;CLOCK_OFFSET=1s;PORT=tcp://h:1;SERVICE_HOST=h;GOSSIP_PORT=udp://h:1;TLS_PORT=x;CLIENT_PORT_7379_TCP=x", ""},
	} {
		got, err := parseWithEnv(t, c.file, c.env)
		want, wantErr := parseWithEnv(t, c.same, "")
		if files := strings.Count(c.file, "_file="); c.env == "" && len(got.SecretPaths()) != files {
			t.Errorf("%q with %q has read %q", c.file, c.env, got.SecretPaths())
		}
		got.secretPaths = nil
		got.secretSums = nil
		got.clearPaths = want.clearPaths
		if err != nil || wantErr != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q with %q is not %q: %v, %v, %+v", c.file, c.env, c.same, err, wantErr, got)
		}
	}
}

func TestEnvAndSecretFileFaults(t *testing.T) {
	for _, c := range []struct{ file, env, want string }{
		{"cluster.shards=4", "CLUSTER_SHARDS=many", "f.toml: cluster.shards: want a whole number (set by SHARDKV_CLUSTER_SHARDS)"},
		{"", "LISTEN_CLIENT=h", "want host:port (set by SHARDKV_LISTEN_CLIENT)"},
		{"", "TLS_CLIENT=maybe", "want true or false"},
		{"", `DATA_DIR="/data"`, "leave the quotes out"},
		{"", "ROLES_GROUPS=,", "or [] for none"},
		{"", "USERS=app:sesame", "want a TOML array"},
		{"listen=1", "LISTEN_CLIENT=h:1", "want a table"},
		{"", "CLIENT_PASSWORD=sesame;CLIENT_PASSWORD_FILE=one", "keep one of the two"},
		{"", "GOSSIP_KEY_FILE=one", "(set by SHARDKV_GOSSIP_KEY_FILE)"},
		{"client.password_file='sesame'", "", "f.toml:1: client.password_file: the file cannot be read: no such file"},
		{"client.password_file='empty'", "", "0 lines"},
		{"client.password_file='two'", "", "2 lines"},
		{"client.password_file='utf16'", "", "UTF-8"},
		{"client.pasword_file='one'", "", "did you mean client.password_file?"},
		{"[[users]]\nname='app'\npasswords_file='empty'", "", `user "app": passwords_file: the file is empty`},
		{"[[users]]\nname='app'\npasswords_file='comment'", "", `user "app": passwords_file: line 3 is a comment`},
		{"gossip.accept_keys_file='indented'", "", "gossip.accept_keys_file: line 1 is a comment"},
		{"", "LISTEN_UNPROTECTED=client,all", `"all" is not a port: want some of client, sentinel, http, peer, gossip (set by SHARDKV_LISTEN_UNPROTECTED)`},
		{"[[users]]\nname='app'\npasswords_file=1", "", `user "app": passwords_file: want a path`},
	} {
		_, err := parseWithEnv(t, c.file, c.env)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q with %q: got %v, want %q and no secret", c.file, c.env, err, c.want)
		}
	}
}

func TestEnvTypoWarns(t *testing.T) {
	t.Setenv("SHARDKV_CLIENT_TIMOUT", "1s")
	c, err := Parse("f.toml", nil, ThisHost())
	if err != nil || !strings.Contains(c.Warning(), "did you mean SHARDKV_CLIENT_TIMEOUT?") {
		t.Errorf("got %q, %v", c.Warning(), err)
	}
}

func TestSlips(t *testing.T) {
	for _, c := range []struct{ file, env, want string }{
		{"client.password=''", "", "client.password is empty"},
		{"", "CLIENT_PASSWORD=", "SHARDKV_CLIENT_PASSWORD is empty"},
		{"", "CLIENT_PASSWORD_FILE=", "SHARDKV_CLIENT_PASSWORD_FILE is empty"},
		{"", "CLIENT_PASWORD=sesame", `"SHARDKV_CLIENT_PASWORD" is misspelled: write SHARDKV_CLIENT_PASSWORD`},
		{"", "client_password=sesame", "is misspelled"},
		{"", "GOSIP_KEY=sesame", "write SHARDKV_GOSSIP_KEY"},
		{"", "TLS_PEERS=require", "write SHARDKV_TLS_PEER"},
		{"client.password='p'", "CLIENT_PASSWORD=", "<nil>"},
		{"client={password='',password_file='one'}", "", "<nil>"},
		{"client.password=''", "CLIENT_PASSWORD=p;USER=u;PASSWORD=p", "<nil>"},
	} {
		cfg, err := parseWithEnv(t, c.file, c.env)
		if got := fmt.Sprint(cfg.CheckSlips()); err != nil || !strings.Contains(got, c.want) || strings.Contains(got, "sesame") {
			t.Errorf("%q with %q: got %s, %v; want %q and no secret", c.file, c.env, got, err, c.want)
		}
	}
}

func TestEnvNamesAreDistinct(t *testing.T) {
	seen := map[string]bool{}
	for _, key := range allKeys() {
		name := envName(key)
		if seen[name] || strings.HasSuffix(name, "_PORT") || strings.Contains(name, "_SERVICE_") {
			t.Errorf("%s is taken by another key, or may be by Kubernetes", name)
		}
		seen[name] = true
	}
}
