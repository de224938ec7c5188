package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/keys"
	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/replication"
)

// hasKeys reports whether the streams of a seed have columns and a key. Keys cost time, so only a quarter of the seeds
// have them.
func hasKeys(seed uint64) bool { return seed%8 == 5 || seed%8 == 7 }

const (
	// keyCount is how many keys there are.
	keyCount = 5
	// keyBatch is small, so that a few entries make several segments and merges.
	keyBatch = 2
)

func (p payload) key() []byte { return []byte{byte((p.statement + p.nth) % keyCount)} }

// keyClient looks up keys and alters columns alongside the other clients, and checks each answer at once.
type keyClient struct {
	world   *world
	random  *rand.Rand
	added   int          // changes of columns so far
	altered []state.Desc // the results of the acknowledged changes
}

func (c *keyClient) run() {
	w := c.world
	for ; !w.stopping(); time.Sleep(about(c.random, 3*w.weights.think)) {
		if p := w.hosts[c.random.IntN(len(w.hosts))].running(); p != nil && p.connect() {
			c.act(p)
			p.sessions.Done()
		}
	}
}

func (c *keyClient) act(p *process) {
	ctx, cancel := context.WithTimeout(p.serving, time.Second)
	defer cancel()
	s := newSession(p)
	d, ok := s.catalog.Snapshot().Stream(names[c.random.IntN(c.world.weights.names)])
	if !ok {
		return
	}
	switch c.random.IntN(12) {
	case 0:
		c.alter(ctx, s, d)
	case 1:
		p.files.damage(c.random)
	case 2:
		c.redefine(ctx, s, d)
	case 3, 4:
		c.changeIndexes(ctx, s, d)
	default:
		if _, err := s.catalog.AwaitRecovered(ctx, d); err == nil {
			_ = c.compare(ctx, s, d) // reads may fail during faults
		}
	}
}

// compare checks a random look-up against scans before and after it. It returns an error if one of the three reads
// fails.
func (c *keyClient) compare(ctx context.Context, s *session, d state.Desc) error {
	recovered := s.engine.Recovered(d.ID)
	all := engine.ReadRequest{Stream: d.ID, Config: d.Config}
	before, err := collect(ctx, 0)(s.engine.Read(ctx, all))
	if err != nil {
		return err
	}
	req := c.request(all, before)
	if len(before) > 0 && d.Indexes != nil && c.random.IntN(3) > 0 {
		req.Keys, req.Filter = nil, new(c.filter(before, 2))
	}
	found, err := collect(ctx, req.Few)(s.process.keys.Read(ctx, req))
	if err != nil {
		return err
	}
	after, err := collect(ctx, 0)(s.engine.Read(ctx, all))
	if err != nil || s.process.over.Err() != nil || s.engine.Recovered(d.ID) != recovered {
		return err
	}
	lasting := slices.DeleteFunc(before, func(e replication.Entry) bool {
		return !slices.ContainsFunc(after, samePosition(e)) || c.world.ledger.wasTrimmed(d.ID, e.ID)
	})
	if err := checkLookup(req, found, lasting); err != nil {
		c.world.fail("look-ups are scans", "%s, stream %d, %+v: %v\nIt returns %v", s.process, d.ID, req, err, found)
	}
	c.world.checkColumns(d, found)
	return nil
}

// request returns a random look-up in a stream that has some entries.
func (c *keyClient) request(all engine.ReadRequest, entries []replication.Entry) keys.Request {
	r, req := c.random, keys.Request{ReadRequest: all, Column: keyColumn}
	for range 1 + r.IntN(2) {
		req.Keys = append(req.Keys, []byte{byte(r.IntN(keyCount))})
	}
	req.Descending, req.Few = r.IntN(2) == 0, r.IntN(2)*r.IntN(3)
	if len(entries) > 0 && r.IntN(2) == 0 {
		req.From, req.To = entries[r.IntN(len(entries))].ID, entries[r.IntN(len(entries))].ID
		req.Follow = !req.Descending && r.IntN(2) == 0
	}
	return req
}

// collect returns a function that reads the entries of a scan, up to the given number. With 0, it reads all entries.
func collect(ctx context.Context, most int) func(engine.Scanner, error) ([]replication.Entry, error) {
	return func(scan engine.Scanner, err error) (entries []replication.Entry, _ error) {
		if err != nil {
			return nil, err
		}
		defer scan.Close()
		for (most == 0 || len(entries) < most) && scan.Next(ctx) {
			e := *scan.Entry()
			e.Data = slices.Clone(e.Data)
			entries = append(entries, e)
		}
		return entries, scan.Err()
	}
}

func samePosition(e replication.Entry) func(replication.Entry) bool {
	return func(other replication.Entry) bool { return other.Position() == e.Position() }
}

// checkLookup checks that a look-up has returned only entries that req asks for, in order. It must also have returned
// every matching entry in the list lasting, which holds the entries that existed throughout the look-up.
func checkLookup(req keys.Request, found, lasting []replication.Entry) error {
	asked := func(e replication.Entry) bool {
		key := parsePayload(e.Data).key()
		return e.ID >= req.From && (req.To == 0 || e.ID <= req.To) &&
			(req.Filter != nil || slices.ContainsFunc(req.Keys, func(k []byte) bool { return slices.Equal(k, key) }))
	}
	wanted := func(e replication.Entry) bool { return asked(e) && (req.Filter == nil || isCandidate(*req.Filter, &e)) }
	comesAfter := func(a, b replication.Entry) bool { return a.ID != b.ID && a.ID > b.ID != req.Descending }
	for i, e := range found {
		if !asked(e) || i > 0 && !comesAfter(e, found[i-1]) {
			return fmt.Errorf("entry %v is not asked for, or out of order", e)
		}
	}
	for _, e := range lasting {
		beyondFew := req.Few > 0 && len(found) == req.Few && comesAfter(e, found[req.Few-1])
		if wanted(e) && !beyondFew && !slices.ContainsFunc(found, samePosition(e)) {
			return fmt.Errorf("entry %v is missing", e)
		}
	}
	return nil
}

// wasTrimmed reports whether some disk has trimmed an entry. If so, any read may or may not return the entry.
func (l *ledger) wasTrimmed(stream replication.StreamID, id replication.EntryID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.records { // search the records, because l.deletions does not list every trim
		if r.trimmed && r.stream == stream && r.ID >= id {
			return true
		}
	}
	return false
}

// heal demands that look-ups work on all nodes, that every replica is indexed, and that no other files remain.
func (c *keyClient) heal() {
	w := c.world
	c.checkAltered()
	for _, h := range w.living() {
		s := newSession(h.running())
		for d := range s.catalog.Snapshot().Keyed() {
			err := c.compare(context.Background(), s, d)
			// Retention keeps trimming, so a look-up may find its entries trimmed.
			if err != nil && engine.KindOf(err) != engine.KindTrimmed {
				w.fail("all works again", "a look-up in stream %d on %s: %v", d.ID, h, err)
			}
		}
	}
	if left := w.within(healing, w.unindexed); len(left) > 0 {
		w.fail("keys are indexed", "after %v: %q", healing, left)
	}
}

// unindexed lists the differences between the replicas and the index of each node.
func (w *world) unindexed() (found []string) {
	for _, h := range w.living() {
		p := h.running()
		e, c := p.parts()
		files := p.files.indexes()
		for d := range c.Snapshot().Keyed() {
			replica, hosted := e.Progress(d.ID)
			if !hosted || e.Tiers.First(d.ID, replica.First()) > replica.Commit() {
				continue
			}
			wanted := append(defineIndexes(d), keys.Definition{Fingerprint: segment.Key})
			for _, further := range keys.FurtherOf(d.Schema) {
				wanted = append(wanted, keys.Definition{Fingerprint: further.Fingerprint})
			}
			for _, x := range wanted {
				index := indexOfStream{d.ID, x.Fingerprint}
				delete(files, index)
				if indexed, commit := p.keys.Progress(d.ID, x.Fingerprint).Indexed, replica.Commit(); indexed != commit {
					found = append(found, fmt.Sprintf("%s has built %+v up to %d of %d", h, index, indexed, commit))
				}
			}
		}
		if len(files) > 0 {
			found = append(found, fmt.Sprintf("%s keeps files of %+v", h, files))
		}
	}
	return found
}
