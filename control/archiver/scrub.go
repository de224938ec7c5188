package archiver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// scrub checks a stream's archive. It looks for objects that are missing or have the wrong size, reads one object at
// random, and rewrites the record if it is gone. An error means that the scrub has to be repeated.
func (v *visit) scrub(ctx context.Context) error {
	st := v.stream
	if st.Extent().Empty() {
		return nil
	}
	if err := st.Folder.Check(ctx); err != nil {
		return err
	}
	listed, err := v.nextToScrub(ctx)
	if err != nil {
		return err
	}
	sample := listed.First + replication.EntryID(v.cfg.Random()%uint64(listed.Last-listed.First+1))
	err = v.findDamage(ctx, listed, sample)
	if err != nil && !errors.As(err, new(*archive.DamageError)) {
		v.cfg.Archive.NoteUnreadable(st.ID, sample, err)
	}
	v.noteDamage(err)
	if v.mayWrite(st) != nil {
		return nil
	}
	return errors.Join(v.repairRecord(ctx), v.repeatTrim(ctx))
}

// repairRecord writes the stream's record again if it is gone.
func (v *visit) repairRecord(ctx context.Context) error {
	st := v.stream
	records, err := st.Folder.Records(ctx)
	if err != nil {
		return err
	}
	own := records.On(v.cfg.Archive.Ownership.Access(st.Location).Line)
	if r, ok, _ := own.Newest(ctx); !ok || r.Revision < st.Archived.Recorded || own.Dropped() {
		_, _, err = v.putRecord(ctx)
	}
	return err
}

// scrubPages limits how many manifest pages one scrub covers, because uploads wait during a scrub.
const scrubPages = 50

// nextToScrub returns the entries whose objects this scrub lists. A long stream is scrubbed one part at a time. The
// wall clock selects the part, so that a restart does not begin with the first part again.
func (v *visit) nextToScrub(ctx context.Context) (object.Span, error) {
	entries := archive.SpanOf(v.stream.Extent())
	outline, err := v.cfg.Archive.Outline(ctx, v.stream)
	pages := slices.DeleteFunc(slices.Clone(outline), func(n object.Name) bool { return !n.IsPage() })
	turns := int64(len(pages)/scrubPages + 1)
	turn := time.Now().UnixNano() / int64(scrubTicks*v.cfg.Tick) % turns
	if turn > 0 {
		entries.First = pages[turn*scrubPages-1].First
	}
	if turn < turns-1 {
		entries.Last = pages[(turn+1)*scrubPages-1].Last
	}
	return entries, err
}

// findDamage compares the catalog with the store's listing of the objects in the given span. It also reads the object
// that contains the entry with the id sample.
func (v *visit) findDamage(ctx context.Context, listed object.Span, sample replication.EntryID) error {
	st := v.stream
	m, suspects, err := v.cfg.Archive.Relist(ctx, st, listed)
	if err != nil {
		return err
	}
	needed := archive.SpanOf(st.Extent())
	if err := st.CheckHoles(m, object.Span{First: needed.First, Last: max(needed.Last+1, v.local.First) - 1}); err != nil {
		return err
	}
	suspects = slices.DeleteFunc(suspects, func(n object.Name) bool {
		i, ok := m.Find(n.Last)
		return !ok || m[i] != n || st.IsAbandoned(n.First, n.Last)
	})
	suspects = suspects[:min(len(suspects), 1)] // read only one suspect, because some stores list no sizes
	for _, n := range append(suspects, m.Within(object.Span{First: sample, Last: sample})...) {
		if err := st.Unexpected(v.check(ctx, n)); err != nil {
			return err
		}
	}
	return nil
}

// recheck clears the finding about damaged entries once they are intact, abandoned, trimmed or dropped.
func (a *Archiver) recheck(ctx context.Context, id replication.StreamID, damaged object.Span) {
	v := &visit{Archiver: a, id: id}
	err := v.look(ctx)
	if v.stream != nil && !v.stream.Extent().Empty() {
		err = v.findDamage(ctx, damaged, damaged.Last)
	}
	v.noteDamage(err)
	if err == nil {
		a.cfg.Archive.Findings.Set(id, archive.Damaged, nil)
	}
}

// repair rewrites damaged or missing objects from the members' entries. The same entries usually give the same name,
// so the new object replaces a damaged one. If the name differs, readers use the new object once an operator has
// removed the damaged one (object.Link).
func (v *visit) repair(ctx context.Context, m object.Manifest, damage *archive.DamageError) error {
	st := v.stream
	if v.mayWrite(st) != nil {
		return damage
	}
	var prev uint64
	if i, listed := m.Find(damage.First); listed {
		prev = m[i].Prev
	} else if i > 0 {
		prev = m[i-1].Sum
	}
	entries := object.Span{First: max(damage.First, v.alsoLocal().First), Last: damage.Last}
	var names []object.Name
	// If a copy of the cluster may have written to this location (Contested), an object is trusted only if a later
	// object links to it. A partial repair would then be useless, so repair the whole range while writing is allowed.
	// Otherwise stop after one step, so that uploads get a turn.
	for rest := entries; names == nil || st.Contested && rest.First <= rest.Last && v.mayWrite(st) == nil; {
		written, last, err := v.write(ctx, rest, rest.Last, prev, bySize)
		if err != nil {
			return errors.Join(damage, err)
		}
		names, prev, rest.First = append(names, written...), written[len(written)-1].Sum, last.ID+1
	}
	m, _, err := v.cfg.Archive.Relist(ctx, st, entries)
	if err != nil || !slices.Contains(m, names[0]) {
		return errors.Join(damage, err)
	}
	v.cfg.Logger.Warn("entries were archived again", "stream", st.Name, "reason", damage)
	v.worked = true
	return nil
}
