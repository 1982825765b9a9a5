package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"syscall"

	"shardkv/node/config"
)

// unreadableFiles warns root, who can read everything, of the files that the node's user cannot.
func unreadableFiles(path string, cfg config.Config) (warnings []string) {
	if os.Geteuid() != 0 {
		return nil
	}
	service, err := serviceUser(cfg.DataDir)
	if err != nil {
		return nil
	}
	files := append([]string{path}, cfg.SecretPaths()...)
	if cfg.TLS.Enabled() {
		files = append(files, cfg.TLS.CA, cfg.TLS.CAKey, cfg.TLS.Cert, cfg.TLS.Key)
	}
	for _, file := range slices.Compact(files) {
		if file != "" && deniedTo(service, file) {
			warnings = append(warnings, fmt.Sprintf("the service's user %s cannot read %s: give the file that user's group and mode 0640, in a folder that it may enter", service.Username, file))
		}
	}
	return warnings
}

// serviceUser returns the owner of the data directory if that is not root, and else the package's user.
func serviceUser(dataDir string) (*user.User, error) {
	var stat syscall.Stat_t
	if err := syscall.Stat(dataDir, &stat); err == nil && stat.Uid != 0 {
		return user.LookupId(fmt.Sprint(stat.Uid))
	}
	return user.Lookup("shardkv")
}

// deniedTo asks in a process of that user, so that folders, links and ACLs all count.
func deniedTo(u *user.User, file string) bool {
	number := func(id string) uint32 {
		n, _ := strconv.ParseUint(id, 10, 32) // On Unix every id is a number.
		return uint32(n)
	}
	credential := &syscall.Credential{Uid: number(u.Uid), Gid: number(u.Gid)}
	groups, _ := u.GroupIds() // Without them, the primary group counts alone.
	for _, id := range groups {
		credential.Groups = append(credential.Groups, number(id))
	}
	test := exec.Command("test", "-r", file)
	test.Env = []string{}
	test.SysProcAttr = &syscall.SysProcAttr{Credential: credential}
	return errors.As(test.Run(), new(*exec.ExitError))
}
