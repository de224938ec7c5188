package raftfsm

import (
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/client/clienttest"
)

// text concatenates its commands. Like many an FSM, it skips the indexes that it has seen.
type text struct {
	Text  string
	Index uint64
}

func (f *text) Apply(l *raft.Log) any {
	if l.Index > f.Index {
		f.Text, f.Index = f.Text+string(l.Data), l.Index
	}
	return f.Text
}

func (f *text) Snapshot() (raft.FSMSnapshot, error) { return new(*f), nil }
func (f *text) Restore(r io.ReadCloser) error       { return json.NewDecoder(r).Decode(f) }
func (f *text) Release()                            {}

func (f *text) Persist(sink raft.SnapshotSink) error {
	if strings.HasSuffix(f.Text, "!") || json.NewEncoder(sink).Encode(f) != nil {
		return sink.Cancel()
	}
	return sink.Close()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// raftSnapshot applies commands with hashicorp/raft, and returns its snapshot.
func raftSnapshot(t *testing.T, commands ...string) (*raft.SnapshotMeta, io.Reader) {
	config, store := raft.DefaultConfig(), raft.NewInmemStore()
	config.LocalID, config.LogOutput = "anna", io.Discard
	config.HeartbeatTimeout, config.LeaderLeaseTimeout = 20*time.Millisecond, 20*time.Millisecond
	address, transport := raft.NewInmemTransport("")
	node, err := raft.NewRaft(config, new(text), store, store, raft.NewInmemSnapshotStore(), transport)
	check(t, err)
	defer node.Shutdown()
	check(t, node.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "anna", Address: address}}}).Error())
	<-node.LeaderCh()
	for _, command := range commands {
		check(t, node.Apply([]byte(command), 0).Error())
	}
	future := node.Snapshot()
	check(t, future.Error())
	meta, data, err := future.Open()
	check(t, err)
	return meta, data
}

// TestMove fails if an FSM loses a command on its way from hashicorp/raft, through snapshots and changes of the leader.
func TestMove(t *testing.T) {
	ctx := t.Context()
	c, err := client.New(clienttest.Start(t).URL())
	check(t, err)
	defer c.Close()
	meta, data := raftSnapshot(t, "r", "a", "f", "t")
	_, err = c.Import(ctx, "text", func(w io.Writer) error { _, err := io.Copy(w, data); return err }, client.Options{Create: true})
	check(t, err)
	want := "raft"
	for _, command := range []string{"1", "!", "2"} {
		replica, err := c.Replicate(ctx, "text", State(new(text), meta.Index, "add"), client.Options{Lease: time.Minute})
		check(t, err)
		_, err = replica.Lead(ctx)
		check(t, err)
		check(t, replica.Upgrade(ctx)) // an imported log has no names yet
		want += command
		if got, err := replica.Call(ctx, "add", []byte(command)); got != want {
			t.Fatalf("the result is %v (%v), want %s", got, err, want)
		}
		if err := replica.Snapshot(ctx); (err != nil) != (command == "!") {
			t.Fatalf("the snapshot of %s: %v", want, err)
		}
		check(t, replica.Close())
	}
}

// TestManual fails if the manual shows other code than this.
func TestManual(t *testing.T) {
	source, err := os.ReadFile("raftfsm.go")
	check(t, err)
	page, err := os.ReadFile("../../docs/guide/raft.md")
	check(t, err)
	if _, code, _ := strings.Cut(string(source), "\n)\n\n"); !strings.Contains(string(page), code) {
		t.Error("docs/guide/raft.md lacks the code of raftfsm.go")
	}
}
