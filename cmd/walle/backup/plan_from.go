package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/walle-log/walle/replication"
)

// A record covers a stream from the entry that was its first at the time. Earlier records may have entries that were
// trimmed since, and --from can reach back to those.

// earliest returns the lowest position from which an unbroken chain of files leads to the job's entries.
func (p *planner) earliest(ctx context.Context, j *job) (position, error) {
	defer p.history.expect(p.history.records)()
	for i := range p.history.records {
		r, err := p.history.read(ctx, i)
		if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) { // damaged, or pruned meanwhile
			continue
		}
		if err != nil {
			return position{}, err
		}
		s := r.byKey()[j.key()]
		if s == nil || s.Unread {
			continue
		}
		if s.Base.ID >= j.Base.ID {
			break
		}
		if continues, err := j.folder.continues(ctx, s.Base, j.Last); continues || err != nil {
			return s.Base, err
		}
	}
	return j.Base, nil
}

// begin makes the job of a --stream start at the entry given by --from. If the parameter from is 0, begin only
// determines how far back the job could start.
func (p *planner) begin(ctx context.Context, j *job, from replication.EntryID) error {
	base, err := p.earliest(ctx, j)
	j.leftOut = span{base.ID, j.Base.ID}
	switch {
	case err != nil || from == 0:
		return err
	case from > j.Last.ID:
		return fmt.Errorf("--from %d: it ends with entry %d", from, j.Last.ID)
	case from <= base.ID:
		return fmt.Errorf("--from %d: the entries that lead to entry %d begin with %d. "+
			"If --list shows earlier ones, restore them apart, with --until and the last of them", from, j.Last.ID, base.ID+1)
	case from > base.ID+1:
		if base, err = j.folder.find(ctx, from-1, j.Last); err != nil {
			return err
		}
		if base.ID != from-1 {
			return &missingError{entry: from - 1}
		}
	}
	if base.ID < j.Base.ID {
		j.Trimmed, j.orderly = max(j.Trimmed, j.Base.ID), position{}
	}
	j.Base, j.leftOut = base, span{}
	return j.refuseRepeatedVersions(ctx)
}

// refuseRepeatedVersions returns an error if the job cannot begin where --from says.
func (j *job) refuseRepeatedVersions(ctx context.Context) error {
	base, from := j.Base, j.Base.ID+1
	err := j.trimRepeatedVersions(ctx)
	if err == nil && j.Base != base {
		err = fmt.Errorf("--from %d: a key has begun again at version 1 after a trim. "+
			"Restore the entries up to %d apart, with --until %[2]d, and the others with --from %d", from, j.Base.ID, j.Base.ID+1)
	}
	return err
}
