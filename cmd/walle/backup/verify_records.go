package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/replication"
)

// recorded is what the records of a backup promise to restore. It is updated if runs or prunes happen during a verify.
type recorded struct {
	history *history
	newest  recordName // the newest record that was read
	streams map[streamKey]*versions
	order   []*versions
	damage  []Damage // of the records themselves
}

// versions lists the distinct states of one stream across all records.
type versions struct {
	key    streamKey
	names  []string // the last one is the newest
	ranges []savedRange
	unread bool // the newest record could not read the stream
	// The schema in the stream's last record, which can also decode the rows of all earlier records.
	schema *state.Schema
}

// savedRange is the Base and Last of a stream in some consecutive records.
type savedRange struct {
	base, last position
	record     int // the number of the last of those records
}

// read adds the records of the history that it has not read yet.
func (all *recorded) read(ctx context.Context) error {
	h := all.history
	first := slices.IndexFunc(h.records, func(n recordName) bool { return n.compare(all.newest) > 0 })
	if first < 0 {
		return nil
	}
	defer h.expect(h.records[first:])()
	for i := first; i < len(h.records); i++ {
		all.newest = h.records[i]
		isLast := i == len(h.records)-1
		switch r, err := h.read(ctx, i); {
		case err == nil:
			all.add(r, isLast)
		case errors.Is(err, errDamaged):
			all.damage = append(all.damage, Damage{What: err.Error(),
				Hint: "The other records do not depend on this one. Replace it from a copy, or remove it and run walle backup."})
		case !errors.Is(err, fs.ErrNotExist):
			return err
		default:
			return all.skipPruned(ctx, err)
		}
	}
	return nil
}

// skipPruned is called when the record all.newest was not found. It returns notFound unless a prune explains the
// missing record.
func (all *recorded) skipPruned(ctx context.Context, notFound error) error {
	missing := all.newest
	if err := all.refresh(ctx); err != nil {
		return err
	}
	if all.history.records[0].compare(missing) <= 0 {
		return notFound
	}
	return nil
}

// refresh forgets the records that were pruned, and reads the new ones.
func (all *recorded) refresh(ctx context.Context) error {
	h, err := openHistory(ctx, all.history.place.Place)
	if err != nil {
		return err
	}
	if len(h.records) == 0 {
		return fmt.Errorf("all records were removed from %s meanwhile", h.place)
	}
	all.history = h
	for _, s := range all.order {
		s.ranges = slices.DeleteFunc(s.ranges, func(r savedRange) bool { return r.record < h.records[0].number })
	}
	return all.read(ctx)
}

// add adds the record all.newest.
func (all *recorded) add(r *record, isLast bool) {
	for _, s := range r.Streams {
		v := all.streams[s.key()]
		if v == nil {
			v = &versions{key: s.key()}
			all.streams[s.key()], all.order = v, append(all.order, v)
		}
		if n := len(v.ranges); n > 0 && v.ranges[n-1].base == s.Base && v.ranges[n-1].last == s.Last {
			v.ranges = v.ranges[:n-1]
		}
		v.ranges = append(v.ranges, savedRange{s.Base, s.Last, all.newest.number})
		v.names = slices.Compact(append(v.names, s.Name))
		v.schema, v.unread = s.Schema, s.Unread && isLast
	}
}

// choose returns the streams that have ever had one of the wanted names or ids. It returns all streams if wanted is
// nil.
func (all *recorded) choose(wanted []string) ([]*versions, error) {
	for _, w := range wanted {
		if !slices.ContainsFunc(all.order, func(s *versions) bool { return s.is(w) }) {
			return nil, fmt.Errorf("the backup has no stream %q", w)
		}
	}
	return slices.DeleteFunc(slices.Clone(all.order), func(s *versions) bool {
		return wanted != nil && !slices.ContainsFunc(wanted, s.is)
	}), nil
}

func (s *versions) is(wanted string) bool {
	return slices.Contains(s.names, wanted) || wanted == strconv.FormatUint(uint64(s.key.id), 10)
}

// unverified returns the files of the stream that are still to be read. It omits the files of a run whose record is
// not known yet, because their rows may have later columns.
func (s *versions) unverified(d *folder) []*file {
	var last replication.EntryID
	for _, r := range s.ranges {
		last = max(last, r.last.ID)
	}
	return slices.DeleteFunc(slices.Clone(d.files), func(f *file) bool { return f.verified || f.before.ID >= last })
}
