package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/replication"
)

// testdata/format1 was written by release 0.2, in three runs. It must restore as it did then.
func TestFormat1(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/format1")))
	wantIntact(t, dir)
	n.restore(dir)
	n.restore(dir, "--stream", "dropped")
	n.restore(dir, "--stream", "orders", "--as", "half", "--until", "15")
	n.wantStreams("dropped 1-5, empty 1-0, half 1-10, orders 1-20, trimmed 6-20")
	n.want("SELECT lease_ms, retention_bytes FROM walle.streams WHERE name = 'orders'", "3000 1073741824")
	n.want("SELECT count(*) FROM orders WHERE convert_from(data, 'UTF8') = 'orders ' || entry_id", "20")
	wantSays(t, n.fails(Command("test"), dir), "the backup of another cluster")
}

// A backup of format 1 must take further runs without writing its entries again, and older programs must refuse it
// from then on.
func TestFormat1Continues(t *testing.T) {
	n, dir := startNode(t), t.TempDir()
	n.fill("s", 10)
	n.fill("dropped", 5)
	n.backup(dir)
	n.fill("s", 10)
	n.backup(dir)
	downgrade(t, dir)
	n.fill("s", 10)
	then := now()
	n.fill("s", 10)
	n.exec("DROP STREAM dropped", "TRIM STREAM s TO 16")
	wantSays(t, n.backup(dir), "; 20 entries were new")
	wantIntact(t, dir)
	if data, err := os.ReadFile(filepath.Join(dir, formatName)); err != nil || string(data) != "{\"Format\":2}\n" {
		t.Fatalf("%s, %v", data, err)
	}
	target := startNode(t)
	target.restore(dir, "--until", then, "--stream", "s", "--stream", "dropped")
	wantSays(t, n.backup(dir, "--prune", "--keep=0"), "pruned 2 earlier backups and 3 files")
	target.restore(dir, "--stream", "s", "--as", "t")
	target.wantStreams("dropped 1-5, s 1-30, t 16-40")
}

// downgrade turns a backup into what format 1 would have written.
func downgrade(t *testing.T, dir string) {
	h, err := openHistory(t.Context(), place.Directory(dir))
	must(t, err)
	r, err := h.newest(t.Context(), nil)
	must(t, err)
	r.Settled, r.NameChanges, r.Rights = 0, nil, nil
	for i := range r.Streams {
		r.Streams[i].Access = nil
	}
	body, _ := json.Marshal(r)
	data, _ := json.Marshal(sealed{1, checksum(body), body})
	must(t, os.WriteFile(filepath.Join(dir, formatName), data, 0o600))
	must(t, os.RemoveAll(filepath.Join(dir, "records")))
	for _, name := range filesOf(t, dir, "streams/*/*") {
		short := strings.Join(strings.Split(filepath.Base(name), "-")[:3], "-") + ".zst"
		must(t, os.Rename(name, filepath.Join(filepath.Dir(name), short)))
	}
}

// A record must be taken as it was written, or not at all. What a later release adds must be refused, not skipped.
func TestUnseal(t *testing.T) {
	envelope := func(format int, body string) []byte {
		return fmt.Appendf(nil, `{"Format":%d,"Checksum":%q,"Backup":%s}`, format, checksum([]byte(body)), body)
	}
	good := envelope(2, `{"Streams":[{"ID":17,"Last":{"ID":3,"Chain":"18446744073709551615"}}]}`)
	if r, err := unseal("r", good); err != nil || r.Streams[0].Last.Chain != 1<<64-1 {
		t.Fatalf("%+v, %v", r, err)
	}
	for data, want := range map[string]error{
		strings.Replace(string(good), `"ID":17`, `"ID":18`, 1): errDamaged,
		string(good[:30]):         errDamaged,
		`{"Format":2}`:            errDamaged,
		string(envelope(3, `{}`)): errNewer,
		string(envelope(2, `{"Streams":[{"Columns":[]}]}`)): errNewer,
		string(envelope(2, `{"Consumers":[]}`)):             errNewer,
	} {
		if _, err := unseal("r", []byte(data)); !errors.Is(err, want) {
			t.Errorf("%s: %v", data, err)
		}
	}
}

// A run with a wrong clock must not change which record the other times mean.
func TestRecordAtTime(t *testing.T) {
	var h history
	for i, began := range []int64{100, 200, 1, 400, 9000, 600} {
		h.insert(recordName{number: i, began: time.Unix(began, 0)})
	}
	for at, want := range map[int64]int{0: -1, 100: 0, 150: 0, 250: 1, 450: 3, 600: 5} {
		if got := h.at(time.Unix(at, 0)); got != want {
			t.Errorf("time %d means record %d, want %d", at, got, want)
		}
	}
}

// A run whose clock was behind must not make the records before it expire.
func TestExpiredWithWrongClock(t *testing.T) {
	r := run{history: &history{}, keep: 500 * time.Second, bar: terminal.NewBar(io.Discard)}
	for i, began := range []int64{100, 1, 200, 2, 300} {
		r.history.insert(recordName{number: i, began: time.Unix(began, 0)})
	}
	for at, want := range map[int64]int{550: 0, 650: 0, 750: 2, 800: 4} {
		var now record
		now.Began = time.Unix(at, 0)
		if got := r.expired(&now); got != want {
			t.Errorf("at %d, %d records have expired, want %d", at, got, want)
		}
	}
}

func emptyFolder(t *testing.T) *folder {
	all, err := listFolders(t.Context(), place.Directory(t.TempDir()))
	must(t, err)
	return all.of(streamKey{})
}

// writeFile adds n entries after before to a folder.
func writeFile(t *testing.T, d *folder, before position, n int) *file {
	t.Helper()
	zip, err := newCompressor()
	must(t, err)
	w, err := newEntriesWriter(zip, before)
	must(t, err)
	for range n {
		id := w.last.ID + 1
		e := &replication.Entry{ID: id, Term: 3, AppendedAt: int64(id+1) / 2, GroupEnd: id%2 == 0,
			Data: fmt.Append(nil, "data ", id)}
		e.Seal(w.last.Chain)
		must(t, w.add(e))
	}
	data, err := w.finish()
	must(t, err)
	f := newFile(streamKey{}, before, w.last, len(data))
	must(t, d.place.Put(t.Context(), f.name, data))
	d.add(f)
	return f
}

// One changed byte anywhere in a file must be noticed, and the entry named. No wrong entry may reach the cluster.
func TestDamage(t *testing.T) {
	ctx, d := t.Context(), emptyFolder(t)
	f := writeFile(t, d, writeFile(t, d, position{}, 20).last, 20)
	read := func() (entries []string, err error) {
		err = d.read(ctx, position{}, f.last, func(e *replication.Entry) error {
			entries = append(entries, fmt.Sprint(e.ID, e.Term, e.AppendedAt, e.GroupEnd, e.Data))
			return nil
		})
		return entries, err
	}
	whole, err := read()
	must(t, err)
	path := filepath.Join(d.place.String(), f.name)
	data, err := os.ReadFile(path)
	must(t, err)
	for i := range data {
		damaged := slices.Clone(data)
		damaged[i] ^= 0x10
		must(t, os.WriteFile(path, damaged, 0o600))
		f.damage = nil
		got, err := read()
		if err == nil && slices.Equal(got, whole) {
			continue // bits that no entry depends on
		}
		if err == nil || !strings.Contains(err.Error(), f.name+" is damaged at entry ") ||
			!slices.Equal(got, whole[:len(got)]) {
			t.Fatalf("byte %d: %v", i, err)
		}
	}
}

// The search for the end of a restore must agree with a plain reading, wherever the files begin and end.
func TestCut(t *testing.T) {
	d, at := emptyFolder(t), []position{{}}
	for _, n := range []int{2, 6, 2, 4, 2} {
		writeFile(t, d, at[len(at)-1], n)
		must(t, d.read(t.Context(), at[len(at)-1], d.files[len(d.files)-1].last, func(e *replication.Entry) error {
			at = append(at, positionOf(e))
			return nil
		}))
	}
	for base := range len(at) {
		for last := base + base%2; last < len(at); last += 2 {
			for until := max(base, 1); until < len(at); until++ {
				got, err := d.cut(t.Context(), at[base], at[last], target{entry: replication.EntryID(until)})
				if want := at[max(base, min(last, until-until%2))]; err != nil || got != want {
					t.Fatalf("after %d up to %d, until %d: %v, want %v; %v", base, last, until, got, want, err)
				}
			}
		}
	}
}
