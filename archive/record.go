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

// Record describes an archived stream, so that the stream can be restored after the catalog is lost. It is stored in
// the archive as JSON, and readers refuse fields that they do not know. Each revision of a record is a file with a name
// of its own, so a delayed write cannot replace a later revision.
type Record struct {
	Timeline timeline.ID `json:"-"` // stored in the file's name
	Revision uint64
	Stream   state.StreamDump
	state.Extent

	// Recovered is the number of the stream's first configuration after its last recovery from a lost majority, or 0
	// if there was no recovery.
	Recovered replication.ConfigNumber
	// Rewinds says how far each recovery has moved the positions of the stream's consumers back.
	Rewinds []state.Rewind `json:",omitempty"`
	// Config is the number of the stream's configuration. The method Term derives a bound from it.
	Config replication.ConfigNumber `json:",omitempty"`
	// Contested means that a copy of the cluster may also have written objects to this location of the archive.
	Contested bool `json:",omitempty"`
	// Branches are the random numbers by which release 0.4 told a cluster from its copies: see state.Branches.
	Branches []uint64 `json:",omitempty"`
	// Chains has the chain checksum at the end of the last page, which is a stored list of objects, and at the end of
	// each later object. These checksums prove which objects belong to the stream: see link.go.
	Chains []replication.Chain `json:",omitempty"`

	proven ancestry // the chain checksums that are proven to be the stream's; set by Inventory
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

// Recorded converts the record, which was found at location at, into the form in which a recovered catalog stores it.
func (r Record) Recorded(at state.LocationID) *state.Recorded {
	s := &r.Stream
	return &state.Recorded{
		Extent: r.Extent, Location: at, Contested: r.Contested, Revision: r.Revision, Term: r.Term(),
		Recovered: r.Recovered, Rewinds: r.Rewinds, Replicas: s.Replicas,
		Local:  state.Retention{Age: time.Duration(s.LocalRetentionMS) * time.Millisecond, Bytes: s.LocalBytes},
		Schema: s.Schema, Shared: s.Shared, FormerColumns: s.FormerColumns, Lost: s.Abandoned, Counter: s.SavedCounter,
	}
}

// Manifest picks the objects that hold the record's entries from a listing of the stream's objects.
func (r Record) Manifest(listed []object.Name) object.Manifest {
	d := state.Desc{Config: replication.Configuration{Recovered: r.Recovered}, Rewinds: r.Rewinds}
	return object.Link(listed, SpanOf(r.Extent), r.Head, r.Last.Chain, func(n object.Name) bool {
		return r.proven[n.Chain] || (!r.Contested && survives(d, n))
	})
}

func (f Folder) records() string { return fmt.Sprintf("%s/records/%d/", f.Cluster, f.Stream) }

func sumOf(data []byte) string { return fmt.Sprintf("%016x", xxhash.Sum64(data)) }

// ErrNotListed means that the store does not yet list an object that was just written.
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

// MarkDropped writes a file that tells later restores that the stream was dropped on the given timeline.
func (f Folder) MarkDropped(ctx context.Context, on timeline.ID, revision uint64) error {
	return f.Store.Put(ctx, f.records()+newRecordFile(on, revision, droppedName).name, []byte("This stream was dropped.\n"))
}
