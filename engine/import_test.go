package engine_test

import (
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/engine/enginetest"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// entriesOf returns all entries of a stream.
func (f *fixture) entriesOf(id replication.StreamID, config replication.Configuration) (list []replication.Entry) {
	f.t.Helper()
	scan, err := f.Nodes[0].Engine.Read(f.ctx, engine.ReadRequest{Stream: id, Config: config})
	if err != nil {
		f.t.Fatal(err)
	}
	defer scan.Close()
	for scan.Next(f.ctx) {
		e := *scan.Entry()
		e.Data = append([]byte{}, e.Data...)
		list = append(list, e)
	}
	if scan.Err() != nil {
		f.t.Fatal(scan.Err())
	}
	return list
}

// A log that is written from outside must be the same, entry by entry, whether its beginning is trimmed
// or not; also after a crash. The next claim must have a greater term, and continue the log.
func TestImport(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		for range 3 { // three terms
			c := f.claim(0, engine.Force, long)
			f.mustAppend(c, 5)
			f.mustAppendGroups(c, 300)
			if err := c.Release(f.ctx); err != nil {
				t.Fatal(err)
			}
		}
		all := f.entriesOf(stream, f.config)
		for n, trimmed := range []int{0, 7, len(all)} {
			t.Logf("without %d entries", trimmed)
			id, e, base := stream+1+replication.StreamID(n), f.Nodes[0].Engine, replication.Entry{}
			if trimmed > 0 {
				base = all[trimmed-1]
			}
			in, err := e.Replicas.Import(id, base)
			if err != nil {
				t.Fatal(err)
			}
			for _, entry := range all[trimmed:] {
				if err := in.Add(f.ctx, entry); err != nil {
					t.Fatal(err)
				}
			}
			if err := in.Finish(f.ctx, 17); err != nil {
				t.Fatal(err)
			}
			f.Nodes[0].Stop()
			f.Nodes[0].Start()
			if got, want := f.entriesOf(id, f.config), all[trimmed:]; len(got) != len(want) || len(got) > 0 && !reflect.DeepEqual(got, want) {
				t.Fatalf("%d entries, want %d equal ones", len(got), len(want))
			}
			c, err := f.Nodes[0].Engine.Claim(f.ctx, engine.ClaimRequest{Stream: id, Config: f.config, Mode: engine.NoWait, Lease: long})
			if err != nil {
				t.Fatal(err)
			}
			if c.Term() <= 17 || int(c.Tail()) != len(all) {
				t.Fatalf("claimed term %d after entry %d", c.Term(), c.Tail())
			}
			f.mustAppend(c, 10)
		}
	})
}

// stateMeter counts the terms in the states that are written.
type stateMeter struct {
	node.Storage
	terms *atomic.Int64
}

func (m stateMeter) Apply(writes []replication.Write, sync bool) (node.Pending, error) {
	for i := range writes {
		if st := writes[i].State; st != nil {
			m.terms.Add(int64(len(st.History)))
		}
	}
	return m.Storage.Apply(writes, sync)
}

// A quiet stream has a term for each entry. Neither its import nor its later claims may write more as it gets older.
func TestManyTerms(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		const terms, kept, claims = 3000, 4, 50
		f := newFixture(t, 1)
		n, written := f.Nodes[0], new(atomic.Int64)
		n.Stop()
		n.Tune = func(c *engine.Config) { c.KeptTerms = kept }
		n.Wrap = func(s node.Storage) node.Storage { return stateMeter{s, written} }
		n.Start()
		in, err := n.Engine.Replicas.Import(stream+1, replication.Entry{})
		if err != nil {
			t.Fatal(err)
		}
		var all []replication.Entry
		var chain replication.Chain
		for i := range replication.EntryID(terms) {
			e := replication.Entry{ID: i + 1, Term: replication.Term(i + 1), GroupEnd: true, Data: make([]byte, 1000)}
			e.Seal(chain)
			all, chain = append(all, e), e.Chain
			if err := in.Add(f.ctx, e); err != nil {
				t.Fatal(err)
			}
		}
		if err := in.Finish(f.ctx, terms+1); err != nil {
			t.Fatal(err)
		}
		if got := written.Swap(0); got > 3*terms {
			t.Errorf("the import of %d terms has written %d", terms, got)
		}
		for range claims {
			c, err := n.Engine.Claim(f.ctx, engine.ClaimRequest{Stream: stream + 1, Config: f.config, Mode: engine.NoWait, Lease: long})
			if err != nil {
				t.Fatal(err)
			}
			f.mustAppend(c, 1)
			if err := c.Release(f.ctx); err != nil {
				t.Fatal(err)
			}
		}
		if got := written.Load(); got > claims*3*2*kept {
			t.Errorf("%d claims have written %d terms", claims, got)
		}
		n.Stop()
		n.Start()
		if got := f.entriesOf(stream+1, f.config); len(got) != terms+claims || !reflect.DeepEqual(got[:terms], all) {
			t.Errorf("%d entries, want %d with their terms", len(got), terms+claims)
		}
	})
}

// Entries that are no log must be refused, before they reach the replica.
func TestImportRefuses(t *testing.T) {
	enginetest.Run(t, func(t *testing.T) {
		f := newFixture(t, 1)
		seal := func(e replication.Entry) replication.Entry {
			e.Seal(0)
			return e
		}
		whole := seal(replication.Entry{ID: 1, Term: 2, AppendedAt: 5, GroupEnd: true, Data: []byte("a")})
		damaged := whole
		damaged.Data = []byte("b")
		for i, bad := range []replication.Entry{
			damaged,
			seal(replication.Entry{ID: 2, Term: 2, AppendedAt: 5, GroupEnd: true}),
			seal(replication.Entry{ID: 1, AppendedAt: 5, GroupEnd: true}),
			seal(replication.Entry{ID: 1, Term: 1, GroupEnd: true, Data: make([]byte, 17<<20)}),
		} {
			in, err := f.Nodes[0].Engine.Replicas.Import(stream+1, replication.Entry{})
			if err != nil {
				t.Fatal(err)
			}
			if err := in.Add(f.ctx, bad); engine.KindOf(err) != engine.KindInvalid {
				t.Errorf("entry %d: %v", i, err)
			}
			in.Close()
		}
		in, _ := f.Nodes[0].Engine.Replicas.Import(stream+1, replication.Entry{})
		open := seal(replication.Entry{ID: 1, Term: 2, AppendedAt: 5})
		if err := in.Add(f.ctx, open); err != nil {
			t.Fatal(err)
		}
		if err := in.Finish(f.ctx, 0); engine.KindOf(err) != engine.KindInvalid {
			t.Error("an open group:", err)
		}
	})
}
