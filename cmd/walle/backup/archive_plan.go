package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/replication"
)

// plan implements source.
func (all inventory) plan(ctx context.Context, s selection, warn func(string)) (*plan, error) {
	p := &plan{archive: true}
	if s.streams == nil {
		if p.jobs = all.presentJobs(ctx, s, warn); p.jobs == nil {
			return nil, errors.New("the archive has no stream to restore. --list shows what it has")
		}
	}
	for _, wanted := range s.streams {
		a, err := all.find(wanted)
		if err != nil {
			return nil, err
		}
		j := a.job(ctx, s)
		j.err = cmp.Or(j.err, j.checkExisted(s.until))
		if slices.ContainsFunc(p.jobs, func(other *job) bool { return other.as == j.as }) {
			return nil, fmt.Errorf("two of the streams are called %q. Restore one of them apart, with --as", j.as)
		}
		p.jobs = append(p.jobs, j)
	}
	if err := all.damage(); err != nil && s.streams != nil {
		warn(err.Error())
	}
	terms := make(map[string]replication.Term) // by name, as in findTerms
	for _, a := range all {
		terms[a.name()] = max(terms[a.name()], a.Record.Term())
	}
	for _, j := range p.jobs {
		j.above = max(terms[j.Name], terms[j.as])
	}
	return p, ctx.Err()
}

// presentJobs plans to restore the streams that were not dropped. Two streams may have the same name if the nodes were
// lost just after a drop or a rename. The stream with the newer record then keeps the name.
func (all inventory) presentJobs(ctx context.Context, s selection, warn func(string)) (jobs []*job) {
	owners := make(map[string]*archived)
	for _, a := range all {
		if other := owners[a.name()]; !a.Dropped && (other == nil || other.Record.Revision <= a.Record.Revision) {
			owners[a.name()] = a
		}
	}
	for _, a := range all {
		if a.Dropped {
			warn(fmt.Sprintf("stream %q was dropped, and is left out. --stream %s restores it", a.name(), a.id()))
			continue
		}
		j := a.job(ctx, s)
		if !s.until.at.IsZero() && j.Created.After(s.until.at) && (errors.Is(j.err, errBeginsLater) || j.err == nil && j.Last.ID == 0) {
			if text := datedAhead(j.Created, a.last, time.Now()); text != "" {
				warn(fmt.Sprintf("stream %q %s", a.name(), text))
			}
			continue
		}
		if owners[a.name()] != a {
			j.as = "stream_" + a.id()
			warn(fmt.Sprintf("the name %q has passed to another stream. The one that had it before is called %q", j.Name, j.as))
		}
		jobs = append(jobs, j)
	}
	return jobs
}

func (a *archived) job(ctx context.Context, s selection) *job {
	j := &job{stream: stream{StreamDump: a.Record.Stream, Term: a.Record.Term()}, as: cmp.Or(s.as, a.name())}
	j.ID, j.Archived, j.forOldEntries = a.Folder.Stream, true, s.as != "" || s.from != 0
	if j.err = a.Damage; j.err == nil {
		j.err = a.findEntries(ctx, j, s)
	}
	if j.err == nil {
		j.warning = a.doubts(j, s.until)
		j.err = a.checkVersions(ctx, j, s.from)
	}
	return j
}

var errBeginsLater = errors.New("--until is before its first entry")

// findEntries sets the job's Base, Last and folder. It needs no object outside of the selection, so the entries on
// either side of a damaged one can be restored.
func (a *archived) findEntries(ctx context.Context, j *job, s selection) (err error) {
	if beyond := max(s.from, s.until.entry); beyond > a.last.ID {
		return fmt.Errorf("the archive ends with entry %d, before entry %d", a.last.ID, beyond)
	}
	j.Last = a.last
	if i := slices.IndexFunc(a.objects, func(n object.Name) bool {
		return n.Last == s.until.entry || !s.until.includes(endOf(n))
	}); i >= 0 && a.objects[i].Last < a.last.ID {
		j.Last = endOf(a.objects[i])
	}
	want := object.Span{First: cmp.Or(s.from, a.kept().First), Last: j.Last.ID}
	if holes := a.holes(want); holes != nil && holes[0].Last < a.Record.First {
		return fmt.Errorf("--from %d: the entries up to %d were trimmed, and are not in the archive", s.from, holes[0].Last)
	} else if holes != nil {
		return a.Folder.Missing(holes[0])
	}
	objects := a.objects.Within(want)
	j.Base, j.folder = j.Last, a.folder(objects)
	if a.lost().Has(want.First) {
		j.Base = position{ID: want.First - 1}
	} else if len(objects) > 0 {
		err := a.Folder.OrRemainder(ctx, objects[0], want.First, func(n object.Name) (err error) {
			j.Base, err = a.before(ctx, n, want.First)
			return err
		})
		if err != nil {
			return err
		}
	}
	if s.until.entry != 0 && s.until.entry < want.First || j.Base.ID > 0 && !s.until.includes(j.Base) {
		return fmt.Errorf("%w, %d", errBeginsLater, want.First)
	}
	if s.from == 0 && s.streams != nil {
		j.leftOut = span{0, j.Base.ID}
		for _, hole := range a.objects.Holes(object.Span{First: 1, Last: j.Base.ID}) {
			j.leftOut.base = hole.Last
		}
	}
	return j.cut(ctx, s.until)
}

// checkVersions checks whether a key has the same version twice among the job's entries. That can happen if the key's
// earlier entries were trimmed (see plan_versions.go). It considers the trims that --from undoes, and any trim since
// the record was written.
func (a *archived) checkVersions(ctx context.Context, j *job, from replication.EntryID) error {
	j.Trimmed = a.Record.First - 1
	if j.Last.ID > a.Record.Last.ID {
		if j.Base.ID >= j.Trimmed {
			j.orderly = a.recorded()
		}
		j.Trimmed = j.Last.ID
	}
	if from != 0 {
		return j.refuseRepeatedVersions(ctx)
	}
	return j.trimRepeatedVersions(ctx)
}

// doubts describes how the restored stream may differ from what the user asked for.
func (a *archived) doubts(j *job, until target) string {
	var list []string
	if text := datedAhead(time.Time{}, a.last, time.Now()); text != "" && !until.at.IsZero() {
		list = append(list, "it "+text)
	}
	if a.Unconfirmed {
		list = append(list, "it was last archived after a reboot or a move of all nodes, without ADOPT ARCHIVE. "+
			"If those were clones, it has their appends and trims")
	}
	ends := func(n object.Name) bool { return n.Last == a.Confirmed.Last.ID && n.Chain == a.Confirmed.Last.Chain }
	// Advise that range only if an object ends at the last confirmed entry. Otherwise the two histories diverge before
	// that entry.
	if x := a.Confirmed; !x.Empty() && slices.ContainsFunc(a.objects, ends) {
		list = append(list, fmt.Sprintf("--from %d --until %d restores what was archived before", x.First, x.Last.ID))
	}
	if j.Last.ID > a.Record.Last.ID {
		remedy := fmt.Sprintf("restore it apart, with --stream %s --until %d --as NAME", a.id(), a.Record.Last.ID)
		if j.Base.ID >= a.Record.Last.ID { // the job has no entries that the record covers
			remedy = "do not use it"
		}
		list = append(list, fmt.Sprintf("its record is older than the entries after %d, and lacks any later change "+
			"of its name, columns or options. If a copy of the cluster may have uploaded them, %s", a.Record.Last.ID, remedy))
	}
	stray := func(n object.Name) bool { return n.Last > a.last.ID && n.Recovered >= a.Record.Recovered }
	switch {
	case j.Last.ID < until.entry:
		list = append(list, groupWarning(j.Last.ID+1))
	case j.Last.ID < a.last.ID || until.entry != 0:
	case slices.ContainsFunc(a.Listed, stray):
		list = append(list, fmt.Sprintf("later objects are left out, because entry %d is not in the archive, "+
			"as after an interrupted upload", a.last.ID+1))
	case !until.at.IsZero():
		list = append(list, fmt.Sprintf("it may have had entries after %d, which were not archived", j.Last.ID))
	}
	return strings.Join(list, "; ")
}

// withSalvage adds advice to an error about a damaged object: how to restore the remaining entries.
func withSalvage(err error) error {
	damage, ok := errors.AsType[*archive.DamageError](err)
	if !ok {
		return err
	}
	flags := flagsAround(0, damage.First, damage.Last)
	return fmt.Errorf("%w. Put it back, or restore any other entries with --stream and %s", err, flags)
}
