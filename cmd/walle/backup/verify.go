package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
	"github.com/walle-log/walle/query/rowcodec"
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
	records := &recorded{history: h, streams: make(map[streamKey]*versions)}
	if err := records.read(ctx); err != nil {
		return Verified{}, err
	}
	chosen, err := records.choose(streams)
	if err != nil {
		return Verified{}, err
	}
	all, err := listFolders(ctx, h.place.Place)
	if err != nil {
		return Verified{}, err
	}
	var files []*file
	var total uint64
	for _, s := range chosen {
		for _, f := range s.unverified(all.of(s.key)) {
			files, total = append(files, f), total+uint64(f.last.ID-f.before.ID)
		}
	}
	defer all.ahead.Expect(stored(files))()
	bar.Start(0, total)
	v := &verifier{bar: bar}
	for _, s := range chosen {
		if err := v.checkStream(ctx, records, s, all.of(s.key)); err != nil {
			return v.Verified, err
		}
		v.Streams++
	}
	if missing := records.history.missingNewest(ctx); missing != "" {
		records.damage = append(records.damage, Damage{What: missing, Hint: "Put it back from a copy, or run walle backup."})
	}
	v.Damage = append(records.damage, v.Damage...)
	return v.Verified, nil
}

type verifier struct {
	bar *terminal.Bar
	Verified
}

// checkStream reads each file of a stream once, to verify that its content matches its name. The records can then be
// checked against the names alone.
//
// A concurrent prune looks like damage, because it removes records and then their files. So damage counts only if it
// is found again after the records and files have been listed anew.
func (v *verifier) checkStream(ctx context.Context, records *recorded, s *versions, d *folder) error {
	var suspected []Damage
	for {
		if err := v.readFiles(ctx, s, d, s.unverified(d)); err != nil {
			return err
		}
		found, err := s.checkRanges(ctx, d)
		if err != nil {
			return err
		}
		if found == nil || slices.Equal(found, suspected) {
			v.Damage = append(v.Damage, found...)
			return nil
		}
		suspected = found
		if err := records.refresh(ctx); err != nil {
			return err
		}
		if err := d.relist(ctx, s.key); err != nil {
			return err
		}
	}
}

const hintMalformed = "A restore would refuse it. Back up the stream to a new destination."

// readFiles checks some files of a stream, and the rows in them. It names the malformed rows of a file as one range.
func (v *verifier) readFiles(ctx context.Context, s *versions, d *folder, files []*file) error {
	name := s.names[len(s.names)-1]
	rows, err := rowcodec.NewVerifier(s.schema)
	if err != nil {
		if malformed := (Damage{name, uint64(s.key.id), 0, 0, err.Error(), hintMalformed}); !slices.Contains(v.Damage, malformed) {
			v.Damage = append(v.Damage, malformed)
		}
		rows, _ = rowcodec.NewVerifier(nil)
	}
	defer d.ahead.Expect(stored(files))()
	for _, f := range files {
		f.verified = true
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

// checkRanges returns what keeps the stream from being restored as each record has it.
func (s *versions) checkRanges(ctx context.Context, d *folder) (found []Damage, _ error) {
	told := make(map[string]bool)
	tell := func(first, last replication.EntryID, what, hint string) {
		if !told[what] {
			told[what] = true
			found = append(found,
				Damage{s.names[len(s.names)-1], uint64(s.key.id), uint64(first), uint64(last), what, hint})
		}
	}
	if s.unread {
		tell(0, 0, errUnread.Error(), "walle backup says why.")
	}
	var good savedRange // the last intact range; the next range usually just adds a file to it
	for _, r := range s.ranges {
		base, last := r.base, r.last
		whole, err := false, error(nil)
		if good.base.ID <= base.ID && base.ID <= good.last.ID {
			whole, err = d.continues(ctx, good.last, last)
		}
		if !whole && err == nil {
			whole, err = d.continues(ctx, base, last)
		}
		if err != nil {
			return nil, err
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
			return nil, err
		} else {
			tell(base.ID+1, last.ID, fmt.Sprintf("the files do not follow entry %d", base.ID), hintLost)
		}
	}
	return found, nil
}

// endBelow returns the highest entry below id at which a file ends. The result is never less than floor.
func (d *folder) endBelow(id, floor replication.EntryID) replication.EntryID {
	if below := len(d.files) - len(d.from(id)); below > 0 {
		return max(floor, d.files[below-1].last.ID)
	}
	return floor
}
