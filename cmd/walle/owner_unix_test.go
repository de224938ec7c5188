//go:build unix

package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// Root must not leave files in a data directory that the node's own user cannot open.
func TestRootLeavesOthersDataAlone_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can write into the directory of another user")
	}
	list := nodes(t, 1)
	n := list[0]
	running := n.launch(t, "--cluster", clusterFlag(list))
	n.wantServing(running)
	running.terminate()
	const other = 65534
	if err := filepath.WalkDir(n.data, func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, other, other) }); err != nil {
		t.Skip("this file system has no other users:", err)
	}
	launch(t, "recover", "--data", n.data, "--lost", "n2,n3", "--yes").wantExit(exitRefused, "sudo -u")
	n.launch(t).wantExit(exitRefused, "sudo -u")
	launch(t, "verify", n.data).wantExit(exitOK)
	_ = filepath.WalkDir(n.data, func(path string, _ fs.DirEntry, _ error) error { // the function returns no error
		if info, err := os.Stat(path); err != nil || info.Sys().(*syscall.Stat_t).Uid != other {
			t.Errorf("%s has changed its owner: %v", path, err)
		}
		return nil
	})
}
