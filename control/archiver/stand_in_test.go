package archiver_test

import (
	"path"
	"slices"
	"testing"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/catalogtest"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// leftover is an object that no link leads to. From the entry forksAt on, it is of another history; 0 means never.
type leftover struct{ first, last, forksAt replication.EntryID }

// archived returns the archived entries, each at the index of its id.
func (f *fixture) archived() []replication.Entry {
	all := make([]replication.Entry, 1)
	for _, file := range f.objects() {
		n, _ := object.ParseName(path.Base(file))
		data, err := f.store.Get(f.Ctx, file)
		f.must(err)
		_, err = object.Decode(n, data, func(entries []replication.Entry) error {
			for _, e := range entries {
				e.Data = slices.Clone(e.Data)
				all = append(all, e)
			}
			return nil
		})
		f.must(err)
	}
	return all
}

func (f *fixture) putLeftover(all []replication.Entry, l leftover) {
	before := all[l.first-1]
	w := object.NewWriter(object.Header{
		Stream: f.desc().ID, Before: object.Mark{Position: before.Position(), AppendedAt: before.AppendedAt},
	}, 1<<20)
	for _, e := range all[l.first : l.last+1] {
		if e.ID == l.forksAt {
			e.Data = []byte("another history")
		}
		e.Seal(before.Chain)
		f.must(w.Add(&e))
		before = e
	}
	n, data := w.Finish()
	f.must(f.store.Put(f.Ctx, path.Join(path.Dir(f.objects()[0]), n.String()), data))
}

// If the object with the entries 11 to 20 is unusable, readers take those from any other, but never from another history.
func TestStandIns(t *testing.T) {
	for name, c := range map[string]struct {
		damage    string
		leftovers []leftover
		readable  bool
	}{
		"begins earlier":   {"cut off", []leftover{{1, 20, 0}}, true},
		"in two parts":     {"altered index", []leftover{{11, 14, 0}, {15, 20, 0}}, true},
		"forks afterwards": {"altered frame", []leftover{{11, 20, 12}, {5, 26, 21}}, true},
		"spans a hole":     {"deleted", []leftover{{11, 26, 0}}, true},
		"other histories":  {"cut off", []leftover{{11, 20, 11}, {11, 26, 11}, {11, 14, 11}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 4, func(t *testing.T, f *fixture) {
				f.evict(30)
				all, linked := f.archived(), f.objects()[1]
				for _, l := range c.leftovers {
					f.putLeftover(all, l)
				}
				f.damage(linked, damages[c.damage])
				if !c.readable {
					_, err := f.read(engine.ReadRequest{From: 11, To: 11})
					catalogtest.WantKind(t, err, engine.KindCorrupt)
					return
				}
				f.wantFrom(1)
				if !f.finds(archive.Damaged) {
					t.Error("the stand-in hides the damage")
				}
				service, stream := f.Archives[f.at], f.desc().ID
				for _, e := range all[10:22] {
					if got, err := service.Before(f.Ctx, stream, e.ID+1); err != nil || got.Chain != e.Chain {
						t.Errorf("entry %d has the chain %v, want %v: %v", e.ID, got.Chain, e.Chain, err)
					}
					want := slices.IndexFunc(all, func(other replication.Entry) bool { return other.AppendedAt >= e.AppendedAt })
					if got, err := service.FirstSince(f.Ctx, stream, 1, e.AppendedAt); err != nil || int(got) != want {
						t.Errorf("the time of entry %d begins with entry %d, want %d: %v", e.ID, got, want, err)
					}
				}
			})
		})
	}
}
