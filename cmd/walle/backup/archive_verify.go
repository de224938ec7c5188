package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/walle-log/walle/archive/object"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
)

const (
	hintObject = "Put the object back from a copy or an earlier version. " +
		"walle restore with --from or --until restores the entries on either side."
	hintRecord = "Put the record back from a copy or an earlier version. A running cluster writes it within an hour. " +
		"A stream has none until its first upload, its restore or its move to this location is complete."
)

// verify implements source. It checks a dropped stream only on request, because its objects are being deleted.
func (all inventory) verify(ctx context.Context, streams []string, bar *terminal.Bar) (Verified, error) {
	chosen, err := all.chosen(streams)
	if err != nil {
		return Verified{}, err
	}
	chosen = chosen.where(func(a *archived) bool { return !a.Dropped || streams != nil })
	var total uint64
	var files []*file
	for _, a := range chosen {
		total += uint64(a.last.ID + 1 - a.kept().First)
		files = append(files, a.keptFolder().files...)
	}
	if len(chosen) > 0 {
		defer chosen[0].ahead.Expect(stored(files))()
	}
	bar.Start(0, total)
	result := Verified{Archive: true}
	for _, a := range chosen {
		v := &verifier{bar: bar}
		if err := a.verify(ctx, v); err != nil {
			return result, err
		}
		result.Streams++
		result.Entries += v.Entries
		result.Damage = append(result.Damage, a.stillNeeded(ctx, v.Damage)...)
	}
	return result, nil
}

func (a *archived) keptFolder() *folder { return a.folder(a.objects.Within(a.kept())) }

func (a *archived) verify(ctx context.Context, v *verifier) error {
	tell := func(entries object.Span, what error, hint string) {
		v.Damage = append(v.Damage,
			Damage{a.name(), uint64(a.Folder.Stream), uint64(entries.First), uint64(entries.Last), what.Error(), hint})
	}
	if a.Damage != nil {
		tell(object.Span{}, a.Damage, hintRecord)
		return nil
	}
	for _, hole := range a.holes(a.kept()) {
		tell(hole, a.Folder.Missing(hole), hintObject)
	}
	d := a.keptFolder()
	s := &versions{key: streamKey{id: a.Folder.Stream}, names: []string{a.name()}, schema: a.Record.Stream.Schema}
	if err := v.readFiles(ctx, s, d, d.files); err != nil {
		return err
	}
	for _, f := range d.files {
		entries := object.Span{First: f.before.ID + 1, Last: f.last.ID}
		if f.damage != nil {
			tell(entries, f.damage, hintObject)
		} else if f.last.ID == a.last.ID && !f.last.same(a.last) {
			tell(entries, fmt.Errorf("%s does not end with the last entry of the record", f.name), hintObject)
		}
	}
	return nil
}

// stillNeeded filters out damage that no longer matters, because a running cluster has trimmed the entries or dropped
// the stream meanwhile.
func (a *archived) stillNeeded(ctx context.Context, found []Damage) []Damage {
	if found == nil || a.Damage != nil {
		return found
	}
	records, err := a.Folder.Records(ctx)
	if err != nil {
		return found
	}
	now, _, _ := records.On(a.Line).Newest(ctx) // without a record, all findings stand
	return slices.DeleteFunc(found, func(d Damage) bool {
		return records.On(a.Line).Dropped() && !a.Dropped || 0 < d.Last && d.Last < uint64(now.First)
	})
}
