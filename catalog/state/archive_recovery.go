package state

import (
	"maps"
	"slices"

	"github.com/walle-log/walle/engine/api"
	"github.com/walle-log/walle/replication"
)

// Recorded is what a stream's record in the archive contributes to a recovery. The recovered catalog may have missed
// the changes that led to this record (A6).
type Recorded struct {
	Extent
	Location  LocationID
	Contested bool // that location may have objects of another history
	// Unproven is the last entry that another copy of the cluster may have trimmed or archived (A9).
	Unproven      replication.EntryID
	Revision      uint64
	Term          replication.Term         // the stream's next terms must be greater
	Recovered     replication.ConfigNumber // as in the stream's configuration
	Rewinds       []Rewind
	Replicas      int // as in StreamDump
	Local         Retention
	Schema        *Schema
	Shared        bool
	FormerColumns []FormerColumn
	Lost          LostRanges
	Counter       SavedCounter
}

// completedBy returns d, updated with the information from its record in the archive. r may be nil.
func (d Desc) completedBy(r *Recorded) Desc {
	if r == nil {
		return d
	}
	var a Archived
	if d.Archived != nil {
		a = *d.Archived
	}
	a.Extent, a.Location, a.CopiedTo, a.Revision = r.Extent, r.Location, 0, max(a.Revision, r.Revision)
	a.Lost = r.Lost.From(a.First)
	d.Archived, d.Local = &a, r.Local
	if r.Recovered > d.Config.Recovered {
		d.Config.Recovered, d.Rewinds = r.Recovered, r.Rewinds
	}
	if d.Schema == nil || r.Schema.Extends(d.Schema) { // the catalog may not know the columns of a stream that it had lost
		d.Schema, d.Shared, d.FormerColumns = r.Schema, r.Shared, r.FormerColumns
	}
	return d
}

// contradicts reports whether copy c has missed a recovery, and the archive ends with an entry from after that
// recovery. The ids of the copy's last entries were then given to other entries.
func (r *Recorded) contradicts(c api.Copy) bool {
	missed := r.Recovered // the first recovery that the copy has missed
	for _, rewind := range r.Rewinds {
		if rewind.From > c.Config.Recovered {
			missed = min(missed, rewind.From)
		}
	}
	return c.Config.Recovered < missed && firstNumber(r.Last.Term) > missed
}

// beside returns a clone of the Remains, in which each copy that contradicts the archive's record is marked as void, so
// that it does not count.
func (found Remains) beside(r *Recorded) Remains {
	judged := make(Remains)
	for _, n := range found.nodes() {
		judged[n] = slices.Clone(found[n])
		for i, c := range found[n] {
			judged[n][i].Void = c.Void || r.contradicts(c)
		}
	}
	return judged
}

// join decides how the survivors' logs are joined to an archive that ends with the given entry. The parameter members
// lists the members that Resume has chosen.
func (l logs) join(members []replication.NodeID, last api.Mark) (j api.Join) {
	if last.ID == 0 {
		return j
	}
	best := l[slices.MinFunc(members, l.betterFirst)] // the log that a claim would choose
	if best.Commit < last.ID && (best.Tail < last.ID || best.History.TermAt(last.ID) != last.Term) {
		return api.Join{After: last, GivenUp: last.ID, Alone: len(l) == 0}
	}
	for _, n := range members {
		j.GivenUp = max(j.GivenUp, max(l[n].First, 1)-1)
	}
	return j
}

// unproven returns the last entry that the survivors may lose because of a record that another copy of the cluster
// wrote, or 0 (A9). An earlier recovery may have adopted such a record. That doubt remains for as long as a survivor
// still holds the entries that it was supposed to give up. r may be nil.
func (l logs) unproven(d Desc, r *Recorded) (last replication.EntryID) {
	if r != nil {
		last = r.Unproven
	}
	if d.Archived == nil || !d.Archived.Join.Unsure {
		return last
	}
	for _, n := range slices.Sorted(maps.Keys(l)) {
		if l[n].First <= d.Archived.Join.GivenUp {
			return max(last, d.Archived.Join.GivenUp)
		}
	}
	return last
}

// resumeArchive updates a stream's Archived when the stream resumes after a recovery. The archive counts as one more
// survivor (A6). An earlier trim may have gone beyond the entries that have survived. The ids of the lost entries are
// issued again, so that trim must not apply to the new entries with those ids.
func (f *Fold) resumeArchive(d *Desc, c *StreamResumed) {
	if d.Archived == nil {
		return
	}
	f.revise(d)
	a := d.Archived
	a.Floor, a.First = a.Last, min(a.First, max(a.Last.ID, c.Kept)+1)
	a.Join = c.Join
	a.Lost = a.Lost.endingBy(a.Last.ID) // later ids may be issued again
	f.limitGarbage(d.ID, a.First)
	if c.Recorded != nil && c.Recorded.Contested {
		f.contest(c.Recorded.Location)
	}
	// A recovered catalog may have missed that the location came into use.
	if _, ok := f.now.archive.Location(a.Location); ok {
		f.now.archive.Current = max(f.now.archive.Current, a.Location)
	}
}

func (c *coder) recorded(r *Recorded) {
	c.extent(&r.Extent)
	uvarint(c, &r.Location)
	c.bool(&r.Contested)
	uvarint(c, &r.Unproven)
	uvarint(c, &r.Revision)
	uvarint(c, &r.Term)
	uvarint(c, &r.Recovered)
	c.rewinds(&r.Rewinds)
	uvarint(c, &r.Replicas)
	c.retention(&r.Local)
	c.schema(&r.Schema)
	c.bool(&r.Shared)
	c.formerColumns(&r.FormerColumns)
	c.lostRanges(&r.Lost)
	if c.as >= Version12 {
		uvarint(c, &r.Counter.Counted)
		uvarint(c, &r.Counter.CounterSure)
		uvarint(c, &r.Counter.CounterSpent)
	}
}

func (c *coder) join(j *api.Join) {
	c.mark(&j.After)
	uvarint(c, &j.GivenUp)
	c.bool(&j.Unsure)
	c.bool(&j.Alone)
}
