package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/cmd/walle/terminal"
	"github.com/walle-log/walle/pgfront/rowcodec"
	"github.com/walle-log/walle/replication"
)

// Damage is something that keeps a record of a backup from being restored.
type Damage struct {
	Stream      string // "" if the record itself is damaged
	StreamID    uint64
	First, Last uint64 // the entries that are affected
	What, Hint  string
}

// Verified is the result of Verify.
type Verified struct {
	Streams int
	Entries uint64
	Damage  []Damage
	Archive bool // the place has an archive instead of a backup
}

// Verify reads a whole backup or archive, and checks that each of its records can be restored. If streams is not nil,
// it checks only the streams with these names or ids. It changes nothing.
func Verify(ctx context.Context, p place.Place, streams []string, bar *terminal.Bar) (Verified, error) {
	from, err := openSource(ctx, p, everyEnd, func(text string) { bar.Line("WARNING: " + text) })
	if err != nil {
		return Verified{}, err
	}
	return from.verify(ctx, streams, bar)
}

// verify implements source.
func (h *history) verify(ctx context.Context, streams []string, bar *terminal.Bar) (Verified, error) {
	v := &verifier{history: h, bar: bar, streams: make(map[streamKey]*versions)}
	if err := v.readRecords(ctx); err != nil {
		return v.Verified, err
	}
	if err := v.choose(streams); err != nil {
		return v.Verified, err
	}
	if err := v.readFiles(ctx); err != nil || v.Damage == nil {
		return v.Verified, err
	}
	now, err := openHistory(ctx, h.place)
	if err == nil && (len(now.records) == 0 || now.records[0].compare(h.records[0]) != 0) {
		return Verified{}, fmt.Errorf("%s was pruned meanwhile. Run the command again", h.place)
	}
	return v.Verified, err
}

type verifier struct {
	history *history
	bar     *terminal.Bar
	streams map[streamKey]*versions
	order   []*versions
	Verified
}

// versions is a stream as the records have it, without repetitions.
type versions struct {
	key    streamKey
	names  []string      // the last one is the newest
	ranges [][2]position // Base and Last
	unread bool          // in the newest record
	schema *state.Schema // of the last record with the stream. It reads the rows of all
}

func (v *verifier) readRecords(ctx context.Context) error {
	for i := range v.history.records {
		r, err := v.history.read(ctx, i)
		if errors.Is(err, errDamaged) {
			v.Damage = append(v.Damage, Damage{What: err.Error(),
				Hint: "The other records do not depend on this one. Remove it, or replace it from a copy."})
			continue
		}
		if err != nil {
			return err
		}
		for _, s := range r.Streams {
			if v.streams[s.key()] == nil {
				v.streams[s.key()] = &versions{key: s.key()}
				v.order = append(v.order, v.streams[s.key()])
			}
			all := v.streams[s.key()]
			all.names, all.ranges = appendNew(all.names, s.Name), appendNew(all.ranges, [2]position{s.Base, s.Last})
			all.schema = s.Schema
			if s.Unread && i == len(v.history.records)-1 {
				all.unread = true
			}
		}
	}
	return nil
}

// appendNew appends an element unless it is the last one already.
func appendNew[E comparable](list []E, e E) []E {
	if len(list) > 0 && list[len(list)-1] == e {
		return list
	}
	return append(list, e)
}

// choose keeps the streams that have had one of some names or ids.
func (v *verifier) choose(wanted []string) error {
	means := func(w string, s *versions) bool {
		return slices.Contains(s.names, w) || w == strconv.FormatUint(uint64(s.key.id), 10)
	}
	for _, w := range wanted {
		if !slices.ContainsFunc(v.order, func(s *versions) bool { return means(w, s) }) {
			return fmt.Errorf("the backup has no stream %q", w)
		}
	}
	v.order = slices.DeleteFunc(v.order, func(s *versions) bool {
		return wanted != nil && !slices.ContainsFunc(wanted, func(w string) bool { return means(w, s) })
	})
	return nil
}

// readFiles reads each file once. That shows that their names are true, which is enough to check the records.
func (v *verifier) readFiles(ctx context.Context) error {
	all, err := listFolders(ctx, v.history.place)
	if err != nil {
		return err
	}
	var total uint64
	for _, s := range v.order {
		for _, f := range all.of(s.key).files {
			total += uint64(f.last.ID - f.before.ID)
		}
	}
	v.bar.Start(0, total)
	for _, s := range v.order {
		d := all.of(s.key)
		if err := v.readFolder(ctx, s, d); err != nil {
			return err
		}
		if err := v.checkRanges(ctx, s, d); err != nil {
			return err
		}
		v.Streams++
	}
	return nil
}

const hintMalformed = "A restore would refuse it. Back up the stream to a new destination."

// readFolder checks the files of a stream, and the rows in them. It names the malformed rows of a file as one range.
func (v *verifier) readFolder(ctx context.Context, s *versions, d *folder) error {
	name := s.names[len(s.names)-1]
	rows, err := rowcodec.NewVerifier(s.schema)
	if err != nil {
		v.Damage = append(v.Damage, Damage{name, uint64(s.key.id), 0, 0, err.Error(), hintMalformed})
		rows, _ = rowcodec.NewVerifier(nil)
	}
	for _, f := range d.files {
		if f.lost {
			continue
		}
		before := len(v.Damage)
		for e, err := range f.entries(ctx, d.place) {
			if err != nil && f.damage == nil {
				return err
			} else if err != nil {
				break
			}
			if err := rows.Verify(e.Data); err != nil && len(v.Damage) > before {
				v.Damage[before].Last = uint64(e.ID)
			} else if err != nil {
				v.Damage = append(v.Damage,
					Damage{name, uint64(s.key.id), uint64(e.ID), uint64(e.ID), err.Error(), hintMalformed})
			}
		}
		v.Entries += uint64(f.last.ID - f.before.ID)
		v.bar.Add(uint64(f.last.ID-f.before.ID), fmt.Sprintf("stream %q", name))
	}
	return nil
}

const hintLost = "Remove the file if it is there, and run walle backup: it reads the entries again unless the " +
	"cluster has trimmed them."

func (v *verifier) checkRanges(ctx context.Context, s *versions, d *folder) error {
	told := make(map[string]bool)
	tell := func(first, last replication.EntryID, what, hint string) {
		if !told[what] {
			told[what] = true
			v.Damage = append(v.Damage,
				Damage{s.names[len(s.names)-1], uint64(s.key.id), uint64(first), uint64(last), what, hint})
		}
	}
	if s.unread {
		tell(0, 0, errUnread.Error(), "walle backup says why.")
	}
	var good [2]position // the last range that is whole: the next one usually adds a file to it
	for _, r := range s.ranges {
		base, last := r[0], r[1]
		whole, err := false, error(nil)
		if good[0].ID <= base.ID && base.ID <= good[1].ID {
			whole, err = d.continues(ctx, good[1], last)
		}
		if !whole && err == nil {
			whole, err = d.continues(ctx, base, last)
		}
		if err != nil {
			return err
		}
		if whole {
			good = r
			continue
		}
		for _, f := range d.from(base.ID + 1) {
			if f.damage != nil && f.before.ID < last.ID {
				tell(f.before.ID+1, f.last.ID, f.damage.Error(), hintLost)
			}
		}
		_, err = d.cover(ctx, base, last)
		if missing, ok := errors.AsType[*missingError](err); ok {
			tell(d.endBelow(missing.entry, base.ID)+1, missing.entry, missing.Error(), hintLost)
		} else if err != nil {
			return err
		} else {
			tell(base.ID+1, last.ID, fmt.Sprintf("the files do not follow entry %d", base.ID), hintLost)
		}
	}
	return nil
}

// endBelow returns the highest end of a file below id, at least floor.
func (d *folder) endBelow(id, floor replication.EntryID) replication.EntryID {
	if below := len(d.files) - len(d.from(id)); below > 0 {
		return max(floor, d.files[below-1].last.ID)
	}
	return floor
}
