package main

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/examples/internal/exampletest"
	"github.com/walle-log/walle/tools/longtest"
)

func TestMain(m *testing.M) { exampletest.Main(m, main) }

// TestKills fails if an acknowledged write is missing after a leader or a node is killed, after a restart that has
// lost the memtable, or on an instance that was down while the log was trimmed.
func TestKills(t *testing.T) { testKills(t, "kv") }

// TestKillsWithPartitions_Slow also fails if restoring one partition harms another.
func TestKillsWithPartitions_Slow(t *testing.T) {
	longtest.Slow(t)
	testKills(t, fmt.Sprintf("kv_%d_of_3", crc32.ChecksumIEEE([]byte("filler"))%3+1), "--partitions", "3")
}

// testKills needs the stream that has the key "filler".
func testKills(t *testing.T, stream string, flags ...string) {
	cluster := clienttest.Start(t)
	flags = append(flags, "-url", cluster.URL(), "-lease", "1s", "-snapshot-bytes", "2000")
	want := map[string]string{} // an empty value stands for a deleted key
	write := func(i *exampletest.Instance, key, value string) {
		t.Helper()
		method := http.MethodPut
		if value == "" {
			method = http.MethodDelete
		}
		if status, answer := i.Do(method, "/"+key, value); status != http.StatusNoContent {
			t.Fatalf("%s %s: %d %s", method, key, status, answer)
		}
		want[key] = value
	}
	check := func(i *exampletest.Instance) {
		t.Helper()
		for key, value := range want {
			status, got := i.Do(http.MethodGet, "/"+key, "")
			if value == "" && status != http.StatusNotFound || value != "" && got != value {
				t.Fatalf("GET %s: %d %q, want %q", key, status, got, value)
			}
		}
	}

	anna := exampletest.Start(t, flags...)
	write(anna, "apple", "red")
	ben := exampletest.Start(t, flags...)
	write(ben, "fruit/pear", "green") // redirected
	anna.Kill()
	check(ben)

	write(ben, "plum", "blue")
	if err := ben.End(t.Context(), syscall.SIGTERM); err != nil { // flushes, so ben returns with data
		t.Fatal(err)
	}
	anna.Restart()
	check(anna)

	write(anna, "apple", "")
	exampletest.AwaitTrim(t, cluster.URL(), stream, func() { write(anna, "filler", strings.Repeat("x", 500)) })
	if err := cluster.Kill("n1"); err != nil {
		t.Fatal(err)
	}
	write(anna, "plum", "ripe")
	anna.Kill()
	ben.Restart()
	check(ben)
}

// TestPeers_Slow fails if a write that has left the log is missing after both homes are killed, and one loses its disk.
func TestPeers_Slow(t *testing.T) {
	longtest.Slow(t)
	url := clienttest.Start(t).URL()
	all := exampletest.StartPeers(t, 5, "-url", url, "-lease", "1s", "-snapshot-bytes", "2000", "-partitions", "5")
	partitionOf := func(key string) uint32 { return crc32.ChecksumIEEE([]byte(key)) % 5 }
	n, filler := partitionOf("apple"), "x"
	for partitionOf(filler) != n {
		filler += "x"
	}
	home, partner, other, stream := all[n], all[(n+1)%5], all[(n+2)%5], fmt.Sprintf("kv_%d_of_5", n+1)
	other.Do(http.MethodPut, "/apple", "red")
	exampletest.AwaitTrim(t, url, stream, func() { other.Do(http.MethodPut, "/"+filler, strings.Repeat("x", 500)) })
	home.Kill()
	partner.Kill()
	if err := os.RemoveAll(home.Dir); err != nil {
		t.Fatal(err)
	}
	home.Restart()
	partner.Restart()
	home.Do(http.MethodPost, "/flush/"+stream, "") // waits until it has the partition again
	partner.Kill()
	if status, got := other.Do(http.MethodGet, "/apple", ""); got != "red" {
		t.Fatalf("GET apple: %d %q", status, got)
	}
}

// TestRestore fails if a snapshot has later writes, or if one that turns out to be corrupt changes the store.
func TestRestore(t *testing.T) {
	s, err := openStore(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer s.db.Close()
	set := func(entry int64, key string) {
		var b pebble.Batch
		err := b.Set(s.key(userStart+key), nil, nil)
		if _, applyErr := s.apply(client.Command{Position: client.Position{Entry: entry}, Data: b.Repr()}); err != nil || applyErr != nil {
			t.Fatal(err, applyErr)
		}
	}
	expect := func(want string) {
		t.Helper()
		state, err := s.state()
		got := fmt.Sprint(state.Applied.Entry)
		for _, key := range []string{"a", "b"} {
			if _, closer, err := s.db.Get(s.key(userStart + key)); err == nil {
				got += " " + key
				closer.Close()
			}
		}
		if err != nil || got != want {
			t.Fatalf("the store has %q (%v), want %q", got, err, want)
		}
	}

	set(1, "a")
	write, err := s.snapshot()
	if err != nil {
		t.Fatal(err)
	}
	set(2, "b")
	var snapshot bytes.Buffer
	if err := write(&snapshot); err != nil {
		t.Fatal(err)
	}

	corrupt := io.MultiReader(bytes.NewReader(snapshot.Bytes()), iotest.ErrReader(client.ErrCorrupt))
	if err := s.restore(client.Position{Entry: 1}, corrupt); !errors.Is(err, client.ErrCorrupt) {
		t.Fatalf("restoring a corrupt snapshot: %v", err)
	}
	expect("2 a b")
	if err := s.restore(client.Position{Entry: 1}, &snapshot); err != nil {
		t.Fatal(err)
	}
	expect("1 a")
}
