package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/store/datadir"
)

var newestFormat = fmt.Sprintln("format", state.VersionNewest)

// No command may change the data directory of a later release, not even one whose journal waits for a replay.
func TestNewerDataIsUntouched(t *testing.T) {
	t.Parallel()
	n := crashedNode(t)
	stamp := filepath.Join(n.data, datadir.StampName)
	text, err := os.ReadFile(stamp)
	if err != nil {
		t.Fatal(err)
	}
	newer := strings.Replace(string(text), newestFormat, fmt.Sprintln("format", state.VersionNewest+1), 1)
	if err := os.WriteFile(stamp, []byte(newer), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(n.data, datadir.LockName)); err != nil { // so that locking shows
		t.Fatal(err)
	}
	before := hashFiles(t, n.data)
	n.launch(t).wantExit(1, "has a newer format")
	launch(t, "recover", "--data", n.data, "--lost", "n2", "--yes").wantExit(1, "has a newer format")
	launch(t, "verify", n.data).wantExit(2, "has a newer format")
	if after := hashFiles(t, n.data); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}

// A release with an earlier cluster version must not change the data directory of this one. .ci/run upgrade runs this.
func TestOlderReleaseLeavesDataUntouched(t *testing.T) {
	program := os.Getenv("WALLE_OLDER")
	if program == "" {
		t.Skip("needs a program with an earlier cluster version in WALLE_OLDER")
	}
	n := crashedNode(t)
	before := hashFiles(t, n.data)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // in case it serves
	defer cancel()
	out, err := exec.CommandContext(ctx, program, "start", "--data", n.data, "--sql", n.sql, "--peer", n.peer).CombinedOutput()
	if !strings.Contains(string(out), "has a newer format") {
		t.Errorf("%v: %s", err, out)
	}
	if after := hashFiles(t, n.data); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}

// crashedNode returns a node that was killed just after it had written the formats of the newest cluster version.
func crashedNode(t *testing.T) nodeArgs {
	t.Helper()
	n := nodes(t, 1)[0]
	p := n.launch(t, append(n.alone(), "--min-free", "1MiB")...) // for a small ballast
	n.wantServing(p)
	if _, err := n.dial(t).Exec(t.Context(), "CREATE TABLE t (id serial)"); err != nil {
		t.Fatal(err)
	}
	p.until("stamped its directory with the cluster version", func() bool { // the catalog does not wait for a slow disk
		text, _ := os.ReadFile(filepath.Join(n.data, datadir.StampName))
		return strings.Contains(string(text), newestFormat)
	})
	p.kill()
	return n
}

// hashFiles lists all that is in a directory, with a hash of each file.
func hashFiles(t *testing.T, dir string) string {
	t.Helper()
	var list strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		var content []byte
		if err == nil && !d.IsDir() {
			content, err = os.ReadFile(path)
		}
		fmt.Fprintf(&list, "%x %s\n", sha256.Sum256(content), path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return list.String()
}
