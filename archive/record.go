package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// Record describes an archived stream, for the day when the catalog is lost. It is stored as JSON, and readers refuse
// fields that they do not know. Each revision has a name of its own, so a delayed write cannot replace a later one.
type Record struct {
	Revision uint64
	Stream   state.StreamDump
	state.Extent
	Recovered replication.ConfigNumber // of the stream's configuration
	Rewinds   []state.Rewind           `json:",omitempty"`
	Config    replication.ConfigNumber `json:",omitempty"` // the number of its configuration: see Term
	Contested bool                     `json:",omitempty"` // as in Stream
	Branches  []uint64                 `json:",omitempty"` // see state.Branches
}

// RecordOf returns the record of a stream that has an Archived.
func RecordOf(s *state.Snapshot, d state.Desc) Record {
	at, _ := s.LocationOf(d)
	return Record{
		Revision: d.Archived.Revision, Stream: s.DumpStream(&d), Extent: d.Extent(),
		Recovered: d.Config.Recovered, Rewinds: d.Rewinds, Config: d.Config.Number,
		Contested: at.ID <= s.Archive().Contested, Branches: s.Archive().Branches.Numbers(),
	}
}

// Term returns a term that includes the leaps of the stream's recoveries and restores, even if no entry shows them.
func (r Record) Term() replication.Term { return max(r.Last.Term, replication.Term(r.Config)<<32) }

// Recorded returns what the record, which is at a location, tells a recovered catalog.
func (r Record) Recorded(at state.LocationID) *state.Recorded {
	s := &r.Stream
	return &state.Recorded{
		Extent: r.Extent, Location: at, Contested: r.Contested, Revision: r.Revision, Term: r.Term(),
		Recovered: r.Recovered, Rewinds: r.Rewinds, Replicas: s.Replicas,
		Local:  state.Retention{Age: time.Duration(s.LocalRetentionMS) * time.Millisecond, Bytes: s.LocalBytes},
		Schema: s.Schema, Shared: s.Shared, FormerColumns: s.FormerColumns,
	}
}

// Manifest picks the objects of the record's entries from a listing.
func (r Record) Manifest(listed []object.Name) object.Manifest {
	d := state.Desc{Config: replication.Configuration{Recovered: r.Recovered}, Rewinds: r.Rewinds}
	return object.Link(listed, SpanOf(r.Extent), r.Head, r.Last.Chain, func(n object.Name) bool { return !r.Contested && survives(d, n) })
}

// The marks beside a stream's records.
const droppedName, unconfirmedSuffix = "dropped", ".unconfirmed"

func (f Folder) records() string { return fmt.Sprintf("%s/records/%d/", f.Cluster, f.Stream) }

func revisionPrefix(revision uint64) string { return fmt.Sprintf("%020d-", revision) }
func sumSuffix(data []byte) string          { return fmt.Sprintf("%016x.json", xxhash.Sum64(data)) }

// ErrNotListed means that the store does not list an object yet that was just written.
var ErrNotListed = errors.New("the store does not list a new object yet")

// PutRecord writes a record, and returns the list of the stream's records once a recovery would find it.
func (f Folder) PutRecord(ctx context.Context, r Record, writer Standing) (Records, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return Records{}, err
	}
	name := revisionPrefix(r.Revision) + sumSuffix(data)
	var marked bool
	if writer != Owned {
		if marked, err = f.markUnconfirmed(ctx, name); err != nil {
			return Records{}, err
		}
	}
	if err := f.Store.Put(ctx, f.records()+name, data); err != nil {
		return Records{}, err
	}
	if _, err := f.getRecord(ctx, name); err != nil {
		return Records{}, err
	}
	listed, err := f.Records(ctx)
	if err == nil && (!slices.Contains(listed.names, name) || marked && !listed.isMarked(name)) {
		err = ErrNotListed
	}
	return listed, err
}

// markUnconfirmed marks a record before it is written, and reports whether it has a mark. One that exists stays as it
// is: it may have been due when a clone's snapshot was taken, and the original has written it since.
func (f Folder) markUnconfirmed(ctx context.Context, name string) (marked bool, err error) {
	record, mark := f.records()+name, f.records()+name+unconfirmedSuffix
	if _, err = f.Store.Get(ctx, record); errors.Is(err, fs.ErrNotExist) {
		return true, f.Store.Put(ctx, mark, timestamp())
	}
	if err != nil {
		return false, err
	}
	if _, err = f.Store.Get(ctx, mark); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, err
}

var errRecordDamaged = errors.New("does not match its checksum")

func (f Folder) getRecord(ctx context.Context, name string) (r Record, err error) {
	data, err := f.Store.Get(ctx, f.records()+name)
	if err != nil {
		return r, err
	}
	if !strings.HasSuffix(name, sumSuffix(data)) {
		return r, fmt.Errorf("%s %w", f.Address(f.records()+name), errRecordDamaged)
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		return r, fmt.Errorf("%s is from a newer release: %w", f.Address(f.records()+name), err)
	}
	return r, nil
}

// MarkDropped tells a restore that the stream was dropped.
func (f Folder) MarkDropped(ctx context.Context) error {
	return f.Store.Put(ctx, f.records()+droppedName, []byte("This stream was dropped.\n"))
}

// UnmarkDropped undoes MarkDropped, for a stream that a recovery of the catalog has brought back.
func (f Folder) UnmarkDropped(ctx context.Context) error {
	return f.Store.Remove(ctx, f.records()+droppedName)
}

// Records is the list of one stream's records.
type Records struct {
	Folder  Folder
	Dropped bool
	names   []string // the oldest first
	marks   []string // of the unconfirmed ones, in the same order
}

func (l *Records) add(name string) {
	revision, _, _ := strings.Cut(name, "-")
	if _, err := strconv.ParseUint(revision, 10, 64); err == nil && strings.HasSuffix(name, ".json") {
		l.names = append(l.names, name)
	}
	l.Dropped = l.Dropped || name == droppedName
	if strings.HasSuffix(name, unconfirmedSuffix) {
		l.marks = append(l.marks, name)
	}
}

// Records lists the records of the stream.
func (f Folder) Records(ctx context.Context) (Records, error) {
	sizes, err := f.Store.ListAfter(ctx, f.records(), "")
	l := Records{Folder: f}
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		l.add(name)
	}
	return l, err
}

// IsRecord reports whether an address is that of a record in this archive.
func (r Root) IsRecord(address string) bool {
	return strings.HasPrefix(address, r.Address(r.Cluster+"/records/"))
}

// AllRecords lists the records of all streams.
func (r Root) AllRecords(ctx context.Context) (map[replication.StreamID]Records, error) {
	sizes, err := r.Store.ListAfter(ctx, r.Cluster+"/records/", "")
	all := make(map[replication.StreamID]Records)
	for _, path := range slices.Sorted(maps.Keys(sizes)) {
		folder, name, _ := strings.Cut(path, "/")
		if id, err := strconv.ParseUint(folder, 10, 64); err == nil {
			l := all[replication.StreamID(id)]
			l.Folder = r.Folder(replication.StreamID(id))
			l.add(name)
			all[l.Folder.Stream] = l
		}
	}
	return all, err
}

// Newest reads the last record; ok is false if there is none.
func (l Records) Newest(ctx context.Context) (r Record, ok bool, err error) {
	if len(l.names) == 0 {
		return r, false, nil
	}
	r, err = l.Folder.getRecord(ctx, l.names[len(l.names)-1])
	return r, err == nil, err
}

// After returns the address of a record with a later revision; "" if there is none.
func (l Records) After(revision uint64) string {
	if n := len(l.names); n > 0 && l.names[n-1] >= revisionPrefix(revision+1) {
		return l.Folder.Address(l.Folder.records() + l.names[n-1])
	}
	return ""
}

// Unconfirmed returns the address of the mark which says that a clone may have written the newest record (A8); "" if
// there is none.
func (l Records) Unconfirmed() string {
	if n := len(l.names); n > 0 && l.isMarked(l.names[n-1]) {
		return l.Folder.Address(l.Folder.records() + l.names[n-1] + unconfirmedSuffix)
	}
	return ""
}

func (l Records) isMarked(name string) bool { return slices.Contains(l.marks, name+unconfirmedSuffix) }

// confirmed returns the list without the unconfirmed records.
func (l Records) confirmed() Records {
	l.names = slices.DeleteFunc(slices.Clone(l.names), l.isMarked)
	return l
}

// Confirm says that the records up to a revision are the owner's.
func (l Records) Confirm(ctx context.Context, revision uint64) error {
	return l.remove(ctx, between(l.marks, 0, revision+1))
}

// Remove deletes the records from one revision up to, but without, another, and then their marks.
func (l Records) Remove(ctx context.Context, from, before uint64) error {
	return l.remove(ctx, slices.Concat(between(l.names, from, before), between(l.marks, from, before)))
}

func between(names []string, from, before uint64) []string {
	low, _ := slices.BinarySearch(names, revisionPrefix(from))
	high, _ := slices.BinarySearch(names, revisionPrefix(before))
	return names[min(low, high):high]
}

// RemoveAll deletes all records, and then all marks.
func (l Records) RemoveAll(ctx context.Context) error {
	return l.remove(ctx, slices.Concat(l.names, l.marks, []string{droppedName}))
}

func (l Records) remove(ctx context.Context, names []string) error {
	for _, name := range names {
		if err := l.Folder.Store.Remove(ctx, l.Folder.records()+name); err != nil {
			return err
		}
	}
	return nil
}
