package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Record describes an archived stream, for the day when the catalog is lost. It is stored as JSON, and readers refuse
// fields that they do not know. Each revision has a name of its own, so a delayed write cannot replace a later one.
type Record struct {
	Timeline timeline.ID `json:"-"` // stored in the file's name
	Revision uint64
	Stream   state.StreamDump
	state.Extent
	Recovered replication.ConfigNumber // the Recovered number of the stream's configuration
	Rewinds   []state.Rewind           `json:",omitempty"`
	Config    replication.ConfigNumber `json:",omitempty"` // the number of the stream's configuration: see Term
	Contested bool                     `json:",omitempty"` // as in Stream
	Branches  []uint64                 `json:",omitempty"` // see state.Branches
	// The final chains of the last page and of each later object: see link.go.
	Chains []replication.Chain `json:",omitempty"`

	proven ancestry // set by Inventory
}

// RecordOf returns the record of stream d. d.Archived must not be nil.
func RecordOf(s *state.Snapshot, d state.Desc) Record {
	at, _ := s.LocationOf(d)
	stream := s.DumpStream(&d)
	stream.SavedCounter = s.SaveCounter(&d, 0)
	return Record{
		Timeline: s.Archive().Timelines.Current(), Revision: d.Archived.Revision, Stream: stream, Extent: d.Extent(),
		Recovered: d.Config.Recovered, Rewinds: d.Rewinds, Config: d.Config.Number,
		Contested: at.ID <= s.Archive().Contested, Branches: s.Archive().Branches.Numbers(),
	}
}

// Term returns a lower bound for the stream's term. Recoveries and restores make the term jump, and the result
// includes those jumps even if no entry was written after them.
func (r Record) Term() replication.Term { return max(r.Last.Term, replication.Term(r.Config)<<32) }

// Recorded converts the record, which was found at location at, into the form that a recovered catalog takes.
func (r Record) Recorded(at state.LocationID) *state.Recorded {
	s := &r.Stream
	return &state.Recorded{
		Extent: r.Extent, Location: at, Contested: r.Contested, Revision: r.Revision, Term: r.Term(),
		Recovered: r.Recovered, Rewinds: r.Rewinds, Replicas: s.Replicas,
		Local:  state.Retention{Age: time.Duration(s.LocalRetentionMS) * time.Millisecond, Bytes: s.LocalBytes},
		Schema: s.Schema, Shared: s.Shared, FormerColumns: s.FormerColumns, Lost: s.Abandoned, Counter: s.SavedCounter,
	}
}

// Manifest picks the objects of the record's entries from a listing.
func (r Record) Manifest(listed []object.Name) object.Manifest {
	d := state.Desc{Config: replication.Configuration{Recovered: r.Recovered}, Rewinds: r.Rewinds}
	return object.Link(listed, SpanOf(r.Extent), r.Head, r.Last.Chain, func(n object.Name) bool {
		return r.proven[n.Chain] || (!r.Contested && survives(d, n))
	})
}

func (f Folder) records() string { return fmt.Sprintf("%s/records/%d/", f.Cluster, f.Stream) }

func sumOf(data []byte) string { return fmt.Sprintf("%016x", xxhash.Sum64(data)) }

// ErrNotListed means that the store does not list an object yet that was just written.
var ErrNotListed = errors.New("the store does not list a new object yet")

// PutRecord writes a record, and waits until a recovery would find that record. It then returns the list of the
// stream's records.
func (f Folder) PutRecord(ctx context.Context, r Record) (Records, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return Records{}, err
	}
	file := newRecordFile(r.Timeline, r.Revision, sumOf(data))
	if err := f.Store.Put(ctx, f.records()+file.name, data); err != nil {
		return Records{}, err
	}
	if _, err := f.getRecord(ctx, file); err != nil {
		return Records{}, err
	}
	listed, err := f.Records(ctx)
	if err == nil && !slices.ContainsFunc(listed.files, func(other recordFile) bool { return other.name == file.name }) {
		err = ErrNotListed
	}
	return listed, err
}

// ErrRecordDamaged means that a record is corrupt. Its text is meant to follow the record's address.
var ErrRecordDamaged = errors.New("does not match its checksum")

func (f Folder) getRecord(ctx context.Context, file recordFile) (r Record, err error) {
	data, err := f.Store.Get(ctx, f.records()+file.name)
	if err != nil {
		return r, err
	}
	if file.sum != sumOf(data) {
		return r, fmt.Errorf("%s %w", f.Address(f.records()+file.name), ErrRecordDamaged)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		return r, fmt.Errorf("%s is from a newer release: %w", f.Address(f.records()+file.name), err)
	}
	r.Timeline = file.timeline
	return r, nil
}

// MarkDropped tells a restore that the stream was dropped on a timeline.
func (f Folder) MarkDropped(ctx context.Context, on timeline.ID, revision uint64) error {
	return f.Store.Put(ctx, f.records()+newRecordFile(on, revision, droppedName).name, []byte("This stream was dropped.\n"))
}
