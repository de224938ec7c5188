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
	"testing"
	"testing/iotest"

	"github.com/cockroachdb/pebble/v2"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/client/clienttest"
	"github.com/walle-log/walle/examples/internal/exampletest"
	"github.com/walle-log/walle/tools/longtest"
)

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
	flags = append(flags, "-snapshot-bytes", "2000")
	want := map[string]string{}

	anna := newInstance(t, cluster, flags...).start()
	anna.put(want, "apple", "red")
	ben := newInstance(t, cluster, flags...).start()
	ben.put(want, "fruit/pear", "green") // redirected
	anna.Kill()
	ben.check(want)

	ben.put(want, "plum", "blue")
	if err := ben.Stop(); err != nil { // flushes, so ben returns with data
		t.Fatal(err)
	}
	anna.start().check(want)

	anna.put(want, "apple", "")
	exampletest.AwaitTrim(t, cluster.URL(), stream, func() { anna.put(want, "filler", strings.Repeat("x", 500)) })
	if err := cluster.Kill("n1"); err != nil {
		t.Fatal(err)
	}
	anna.put(want, "plum", "ripe")
	anna.Kill()
	ben.start().check(want)
}

// TestPeers_Slow fails if a write that has left the log is missing after both homes are killed, and one loses its disk.
func TestPeers_Slow(t *testing.T) {
	longtest.Slow(t)
	cluster := clienttest.Start(t)
	all, peers := make([]*instance, 5), make([]string, 5)
	for n := range all {
		all[n] = newInstance(t, cluster, "-snapshot-bytes", "2000", "-partitions", "5")
		peers[n] = all[n].Addr
	}
	for _, i := range all {
		i.flags = append(i.flags, "-peers", strings.Join(peers, ","))
		i.start()
	}
	partitionOf := func(key string) uint32 { return crc32.ChecksumIEEE([]byte(key)) % 5 }
	n, filler := partitionOf("apple"), "x"
	for partitionOf(filler) != n {
		filler += "x"
	}
	home, partner, other, stream := all[n], all[(n+1)%5], all[(n+2)%5], fmt.Sprintf("kv_%d_of_5", n+1)
	want := map[string]string{}
	other.put(want, "apple", "red")
	exampletest.AwaitTrim(t, cluster.URL(), stream, func() { other.put(want, filler, strings.Repeat("x", 500)) })
	home.Kill()
	partner.Kill()
	if err := os.RemoveAll(home.Dir); err != nil {
		t.Fatal(err)
	}
	home.start()
	partner.start()
	home.do("POST", "flush/"+stream, "", http.StatusOK) // waits until it has the partition again
	partner.Kill()
	other.check(want)
}

// TestAdd fails if a sum is wrong, or if a refused addition changes the value or stops the replica.
func TestAdd(t *testing.T) {
	anna := newInstance(t, clienttest.Start(t), "-lease", "10s").start()
	want := map[string]string{"new": "-2"}
	anna.put(want, "apple", "red")
	anna.put(want, "most", "9223372036854775807")
	anna.put(want, "least", "-9223372036854775808")
	anna.do("PATCH", "new", "3", http.StatusOK)
	if sum := anna.do("PATCH", "new", "-5", http.StatusOK); sum != "-2" {
		t.Errorf("the sum is %s, want -2", sum)
	}
	anna.do("PATCH", "new", "one", http.StatusBadRequest)
	anna.do("PATCH", "apple", "1", http.StatusConflict)
	anna.do("PATCH", "most", "1", http.StatusConflict)
	anna.do("PATCH", "least", "-1", http.StatusConflict)
	anna.check(want)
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
