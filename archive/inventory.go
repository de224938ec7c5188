package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Holding describes what an archive holds of one stream, as far as that can be determined without a catalog.
type Holding struct {
	Folder      Folder
	Line        timeline.Line
	Dropped     bool
	Elsewhere   bool          // only other timelines have records of it
	Unconfirmed bool          // a cluster that may be a clone has written Record
	Confirmed   state.Extent  // if Unconfirmed, the extent in the owner's last record; zero if there is none
	Record      Record        // the newest record; zero if Damage is set
	Damage      error         // why there is no usable record
	Listed      []object.Name // ordered by their first entries
}

// Inventory lists the streams of a line in the order of their ids. It only reads. The cluster may be running.
func (r Root) Inventory(ctx context.Context, tree timeline.Tree, line timeline.Line) ([]Holding, error) {
	ids, err := r.streams(ctx)
	if err != nil {
		return nil, err
	}
	var all []Holding
	forked := tree.IsForked(line)
	for _, id := range ids {
		h := Holding{Folder: r.Folder(id), Line: line}
		if err := h.readRecord(ctx); err != nil {
			return nil, err
		}
		// List after reading the record, so that the listing has all of the record's objects.
		listing, err := h.Folder.List(ctx, 0)
		if err != nil {
			return nil, err
		}
		h.Listed, h.Record.Contested = listing.Names, h.Record.Contested || forked
		if h.Record.Contested {
			whole := object.Name{First: 1, Last: h.Record.Last.ID, Chain: h.Record.Last.Chain}
			if h.Record.proven, err = h.Folder.ancestryOf(ctx, h.Listed, h.Manifest(), whole); err != nil {
				return nil, err
			}
		}
		if !h.Dropped || !errors.Is(h.Damage, errNoRecord) { // skip a stream that was dropped before it was ever archived
			all = append(all, h)
		}
	}
	return all, nil
}

// streams lists the streams that have records or objects.
func (r Root) streams(ctx context.Context) ([]replication.StreamID, error) {
	ids := make(map[replication.StreamID]bool)
	for _, kind := range []string{"/records/", "/entries/"} {
		sizes, err := r.listAll(ctx, r.Cluster+kind)
		if err != nil {
			return nil, err
		}
		for path := range sizes {
			folder, _, _ := strings.Cut(path, "/")
			if id, err := strconv.ParseUint(folder, 10, 64); err == nil {
				ids[replication.StreamID(id)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(ids)), nil
}

var errNoRecord = errors.New("the stream's record is missing")

// recordAttempts limits the attempts to read a record. One attempt is not enough, because a running cluster may replace
// a record after it was listed and before it is read.
const recordAttempts = 5

func (h *Holding) readRecord(ctx context.Context) error {
	for range recordAttempts {
		all, err := h.Folder.Records(ctx)
		if err != nil {
			return err
		}
		records := all.On(h.Line)
		h.Dropped, h.Unconfirmed, h.Elsewhere = records.Dropped(), records.Unconfirmed(), len(records.files) == 0 && !all.IsEmpty()
		switch record, ok, err := records.Newest(ctx); {
		case ok:
			h.Record = record
			if h.Unconfirmed {
				confirmed, _, _ := records.confirmed().Newest(ctx) // only used for advice, so an error is ignored
				h.Confirmed = confirmed.Extent
			}
			return nil
		case errors.Is(err, ErrRecordDamaged):
			h.Damage = err
			return nil
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	h.Damage = fmt.Errorf("%w from %s", errNoRecord, h.Folder.Address(h.Folder.records()))
	return nil
}

// Manifest returns the stream's objects, including objects of trimmed entries that are not deleted yet.
//
// The result also includes objects that continue the stream beyond the record. Such objects hold committed entries
// whose record is lost or was never written. They are left out if the record is Contested: a copy of the cluster may
// then have written them.
func (h Holding) Manifest() object.Manifest {
	r := h.Record
	head := object.Name{Last: r.Last.ID, Chain: r.Last.Chain, Recovered: r.Recovered, Sum: r.Head}
	reached := map[uint64]object.Name{head.Sum: head}
	for _, n := range h.Listed {
		prev, ok := reached[n.Prev]
		if !ok || r.Contested || n.Recovered < prev.Recovered || n.First > max(prev.Last+1, r.First) {
			continue
		}
		reached[n.Sum] = n
		if cmp.Or(cmp.Compare(n.Recovered, head.Recovered), cmp.Compare(n.Last, head.Last)) > 0 {
			head = n
		}
	}
	r.First, r.Last.ID, r.Last.Chain, r.Head = 1, head.Last, head.Chain, head.Sum
	return r.Manifest(h.Listed)
}

// Scan reads an object and passes its entries to use, a frame at a time, until use returns false. The entries are
// valid only during that call. The parameter before is the entry that the object must follow, or zero if that entry is
// unknown.
func (f Folder) Scan(ctx context.Context, n object.Name, before replication.Position, use func([]replication.Entry) bool) error {
	data, err := f.getRange(ctx, n, object.Range{Length: n.Size})
	if err != nil {
		return err
	}
	_, err = object.Decode(n, data, func(entries []replication.Entry) error {
		if e := &entries[0]; before.ID > 0 && e.ID == before.ID+1 && e.Chain != before.Chain.Next(e.Sum) {
			return errors.New("it does not follow the previous object")
		}
		if !use(entries) {
			return fs.SkipAll
		}
		return nil
	})
	if err != nil && err != fs.SkipAll {
		return f.damaged(n, err.Error())
	}
	return nil
}
