package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/longtest"
)

// startArchiving returns a node with an archive, and the directory of that.
func startArchiving(t *testing.T) (*node, string) {
	dir := t.TempDir()
	n := startNode(t)
	n.exec("ALTER CLUSTER SET (archive = " + literal(dir) + ")")
	return n, dir
}

// awaitEvicted returns once the node has no entry of any stream.
func (n *node) awaitEvicted() {
	for n.query("SELECT bool_and(first_local_entry_id > tail_entry_id) FROM walle.streams") != "t" {
		<-time.After(20 * time.Millisecond)
	}
}

// A stream must come back unchanged from its archive and from its backup, without passing through the nodes' disks.
func TestArchivedStreamComesBack_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	const (
		insert  = "INSERT INTO s (k, v) SELECT 'k' || i % 3, i FROM generate_series(1, 10) i"
		entries = "SELECT entry_id, term, appended_at, ends_group, chain, data FROM walle.backup('s', 1, 2) OFFSET 1"
		shape   = "SELECT first_entry_id, first_local_entry_id, last_archived_entry_id, local_retention_ms FROM walle.streams"
	)
	old, archived := startArchiving(t)
	saved := t.TempDir()
	old.exec("CREATE STREAM s (k text, v int) WITH (key = 'k', local_retention = '1s')", "CLAIM STREAM s", insert)
	old.awaitEvicted()
	old.backup(saved)
	old.exec("TRIM STREAM s TO 4", insert)
	old.awaitEvicted()
	old.backup(saved, "--prune", "--keep=0")
	want := old.query(entries)
	old.stop()

	for _, from := range []string{archived, saved} {
		wantIntact(t, from)
		before, _ := place.Directory(from).List(t.Context(), "")
		n, own := startArchiving(t)
		n.restore(from)
		wantIntact(t, own)
		n.want(entries, want)
		n.want(shape, "4 21 20 1000")
		wantSays(t, n.restore(from), "is there already")
		n.exec("CLAIM STREAM s", insert)
		n.want("SELECT count(*), count(DISTINCT term) FROM s WHERE k = 'k0'", "8 2")
		n.want("SELECT first_entry_id, entry_id, status FROM walle.verify_archive('s') LIMIT 1", "4 20 ok")
		if after, _ := place.Directory(from).List(t.Context(), ""); !slices.Equal(before, after) {
			t.Errorf("the restore has changed its source: %v, was %v", after, before)
		}
	}
	n := startNode(t)
	wantSays(t, n.fails(RestoreCommand(), saved, "--to-archive"), "the cluster has no archive")
	wantSays(t, n.restore(saved), "this cluster has no archive", "SET (local_retention = '1s')")
	n.want(entries, want)
}

// handmade is an archive that no cluster has written.
type handmade struct {
	t   *testing.T
	dir string
}

func newHandmade(t *testing.T) handmade {
	h := handmade{t, t.TempDir()}
	h.must(os.WriteFile(filepath.Join(h.dir, "archive.json"), []byte(`{"Format":1,"Cluster":"c"}`), 0o600))
	return h
}

func (h handmade) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// secondOf returns when an entry of a handmade stream was appended.
func secondOf(id replication.EntryID) time.Time { return time.Unix(1_700_000_000+int64(id), 0) }

// add writes three objects of ten entries, in groups of two, and a record that includes some of them.
func (h handmade) add(id replication.StreamID, name string, recorded object.Span) archive.Folder {
	folder := archive.Root{Store: place.Directory(h.dir), Cluster: "c"}.Folder(id)
	record := archive.Record{Revision: uint64(id), Config: 1 << 29,
		Stream: state.StreamDump{Name: name, ID: id, Created: secondOf(0), LeaseMS: 1000}}
	var e replication.Entry
	var prev uint64
	for range 3 {
		before := object.Mark{Position: e.Position(), AppendedAt: e.AppendedAt}
		w := object.NewWriter(object.Header{Stream: id, Prev: prev, Before: before}, 200)
		for range 10 {
			e.ID++
			e.Term, e.GroupEnd, e.AppendedAt, e.Data = 1, e.ID%2 == 0, secondOf(e.ID).UnixMicro(), fmt.Appendf(nil, "%d", id)
			e.Seal(e.Chain)
			h.must(w.Add(&e))
		}
		n, data := w.Finish()
		h.must(folder.Put(h.t.Context(), n, data))
		prev = n.Sum
		if n.Last == recorded.Last {
			last := engine.Mark{Position: e.Position(), Term: e.Term, AppendedAt: e.AppendedAt}
			record.Extent = state.Extent{First: recorded.First, Last: last, Head: n.Sum}
		}
	}
	_, err := folder.PutRecord(h.t.Context(), record)
	h.must(err)
	return folder
}

var allThirty = object.Span{First: 1, Last: 30}

// The flags must select the same streams and entries of an archive as they say, or be refused.
func TestArchiveSelection(t *testing.T) {
	t.Parallel()
	h, n := newHandmade(t), startNode(t)
	h.must(h.add(1, "gone", allThirty).MarkDropped(t.Context(), 0, 0))
	h.must(h.add(2, "s", allThirty).MarkDropped(t.Context(), 0, 0))
	h.add(3, "s", object.Span{First: 17, Last: 30})
	h.add(4, "twice", allThirty)
	h.add(5, "twice", object.Span{First: 2, Last: 10})
	h.add(6, "empty", object.Span{First: 35, Last: 30})
	wantSays(t, n.restore(h.dir, "--list"), "17-30", "dropped")
	wantSays(t, n.restore(h.dir), `"gone" was dropped`, `is called "stream_4"`, "older than the entries after 10", "no roles or consumers",
		"--stream 5 --until 10 --as NAME")
	n.wantStreams("empty 31-30, s 17-30, stream_4 1-30, twice 2-30")
	n.want("SELECT term > 1::bigint << 61 FROM walle.backup('s') LIMIT 1", "t")

	for want, args := range map[string][]string{
		"1 1 30":  {"gone"},
		"2 1 30":  {"2"},
		"5 2 10":  {"5", "--until", "10"},
		"3 17 30": {"s"},
		"3 3 30":  {"s", "--from", "3"},
		"3 21 24": {"s", "--from", "21", "--until", "25"},
		"3 17 22": {"s", "--until", timeText(secondOf(23))},
	} {
		n.restore(append([]string{h.dir, "--as", "x", "--stream"}, args...)...)
		n.want("SELECT min(convert_from(data, 'UTF8')), min(entry_id), max(entry_id) FROM x", want)
		n.exec("DROP STREAM x")
	}
	for says, args := range map[string][]string{
		`no stream "other"`:          {"other"},
		"an id instead: 4 or 5":      {"twice"},
		"ends with entry 30":         {"s", "--until", "31"},
		"before its first entry, 17": {"s", "--until", "10"},
		"before its first entry":     {"s", "--until", timeText(secondOf(3))},
	} {
		wantSays(t, n.fails(RestoreCommand(), append([]string{h.dir, "--as", "x", "--stream"}, args...)...), says)
	}
}

// A restore must say if the archive may have another history's streams, or only a part of its own.
func TestArchiveInDoubt(t *testing.T) {
	t.Parallel()
	h, n := newHandmade(t), startNode(t)
	root := h.add(1, "s", allThirty).Root
	h.must(root.Store.Put(t.Context(), "c/signatures/1-disputed", nil))
	h.must(root.Store.Put(t.Context(), "c/moved-to", []byte(`{"URL": "/mnt/new"}`)))
	h.must(root.Store.Put(t.Context(), "c/sites/1", []byte(`{"Confirmed":false}`)))
	holdings, err := root.Inventory(t.Context(), timeline.NewTree(), timeline.Line{})
	h.must(err)
	trimmed := holdings[0].Record
	trimmed.Revision, trimmed.First = trimmed.Revision+1, 11
	_, err = root.Folder(1).PutRecord(t.Context(), trimmed)
	h.must(err)
	records, _ := filepath.Glob(filepath.Join(h.dir, "c/records/1/*"))
	h.must(os.WriteFile(records[1]+".unconfirmed", nil, 0o600))
	wantSays(t, n.restore(h.dir), "two histories of the cluster", "was not adopted", "If those were clones", "--from 1 --until 30",
		`may lack streams and entries that "/mnt/new" has`)

	fork := state.Timeline{ID: 0xa, Fork: 1} // before the trim
	h.must(root.Store.Put(t.Context(), "c/timelines/"+timeline.FileOf(fork), nil))
	wantSays(t, n.fails(RestoreCommand(), h.dir), "000000000000000a, 0000000000000000", "--timeline")
	wantSays(t, n.fails(RestoreCommand(), h.dir, "--timeline", "b"), `no timeline "b"`)
	n.restore(h.dir, "--timeline", fork.ID.String(), "--stream", "s", "--as", "forked")
	n.want("SELECT min(entry_id), max(entry_id) FROM forked", "1 30")
}

// Damage to any file of an archive must be named, by a restore and by a check, and must not make a shorter stream.
func TestArchiveDamage(t *testing.T) {
	t.Parallel()
	h, n := newHandmade(t), startNode(t)
	h.add(7, "s", allThirty)
	files, _ := filepath.Glob(filepath.Join(h.dir, "c", "*", "7", "*"))
	for i, says := range []string{"entries 1 to 10", "entries 11 to 20", "entries 21 to 30", "records/7/"} {
		data, err := os.ReadFile(files[i])
		h.must(err)
		altered := slices.Clone(data)
		altered[14] ^= 1
		for _, damaged := range [][]byte{data[:len(data)-1], altered, nil} {
			h.must(os.WriteFile(files[i], damaged, 0o600))
			if damaged == nil {
				h.must(os.Remove(files[i]))
			}
			wantSays(t, n.fails(RestoreCommand(), h.dir), says)
			wantSays(t, n.fails(RestoreCommand(), h.dir, "--stream", "s"), says)
			wantSays(t, fmt.Sprint(verify(t, h.dir)), says)
			n.wantStreams("")
		}
		h.must(os.WriteFile(files[i], data, 0o600))
	}
	h.must(os.Remove(files[1]))
	wantSays(t, n.fails(RestoreCommand(), h.dir), "--until 10 or --from 21")
	n.restore(h.dir, "--stream", "s", "--as", "early", "--until", "10")
	n.restore(h.dir, "--stream", "s", "--from", "21")
	n.wantStreams("early 1-10, s 21-30")
}

// A cluster that returns to a location must tell of the streams that it has dropped without deleting them there.
func TestReturnToArchive_Slow(t *testing.T) {
	longtest.Slow(t)
	t.Parallel()
	n, dir := startArchiving(t)
	n.exec("CREATE STREAM s (k int) WITH (writers = 'any', local_retention = '1ms')", "INSERT INTO s VALUES (1)")
	n.awaitEvicted()
	id := n.query("SELECT stream_id FROM walle.streams")
	n.exec("DROP STREAM s", "ALTER CLUSTER RESET (archive)")
	var said string
	c, err := connect(t.Context(), client.Flags{DSN: n.dsn}, func(notice string) { said += notice })
	if err != nil {
		t.Fatal(err)
	}
	defer c.close(t.Context())
	if _, err := c.Exec(t.Context(), "ALTER CLUSTER SET (archive = "+literal(dir)+")"); err != nil {
		t.Fatal(err)
	}
	wantSays(t, said, "streams that the cluster does not have", "["+id+"]")
}
