package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// After root has renewed or added certificates, the node's user must be able to read them.
func TestRootKeepsCertificatesReadable_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can write into the directory of another user")
	}
	dir := certificatesFor(t, nodeArgs{name: "n1"}, nodeArgs{name: "n2"})
	const service = 65534
	for name, owner := range map[string]int{".": service, "node.n1.key": service, "node.n2.key": 0} {
		if err := os.Chown(filepath.Join(dir, name), owner, service); err != nil {
			t.Skip("this file system has no other users:", err)
		}
	}
	if err := os.Chmod(filepath.Join(dir, "node.n2.key"), 0o640); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"ca"}, {"node", "n1"}, {"node", "n2"}, {"node", "n3", "db3"}} {
		launch(t, append([]string{"cert", "--renew", "--dir", dir}, args...)...).wantExit(exitOK)
	}
	type access struct {
		user, group uint32
		mode        fs.FileMode
	}
	for name, want := range map[string]access{
		"ca.key": {0, 0, 0o600}, "node.n1.key": {service, service, 0o600},
		"node.n2.key": {0, service, 0o640}, "node.n3.key": {service, service, 0o600},
	} {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		stat := info.Sys().(*syscall.Stat_t)
		if got := (access{stat.Uid, stat.Gid, info.Mode()}); got != want {
			t.Errorf("%s: %+v, want %+v", name, got, want)
		}
	}
}
