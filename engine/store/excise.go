package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// excise removes a span of keys from the database, and ingests the given tables in its place.
//
// If a table extends beyond the span, Pebble (v2.1.7) keeps the part outside, and reads the key next to the span to
// find where that part begins. If that key cannot be read, Pebble treats the whole part as empty. One damaged block
// would then lose all entries behind it, including those of other streams. So excise reads these keys first, and
// returns an error if it cannot.
func (f *files) excise(span pebble.KeyRange, tables ...string) error {
	if err := f.checkBeside(span); err != nil {
		return err
	}
	_, err := f.db.IngestAndExcise(context.Background(), tables, nil, nil, span)
	return err
}

// checkBeside reads the keys on both sides of a span, in each table that extends beyond the span.
func (f *files) checkBeside(span pebble.KeyRange) error {
	l, err := f.layoutOf(span)
	if err != nil {
		return err
	}
	defer l.close()
	l.pin.SeekLT(span.Start)
	l.pin.SeekGE(span.End) // only so that Pebble reports damage: see damagedFiles
	for _, t := range l.tables {
		if !covers(span, t.bounds()) {
			err = errors.Join(err, f.readBeside(span, &t))
		}
	}
	return err
}

func (f *files) readBeside(span pebble.KeyRange, t *table) error {
	file, err := f.openTable(t.path)
	if err != nil {
		return err
	}
	defer file.Close()
	it, err := file.NewIter(sstable.NoTransforms, nil, nil, sstable.TableBlobContext{References: t.references})
	if err != nil {
		return err
	}
	it.SeekLT(span.Start, 0)
	if it.Error() == nil {
		it.SeekGE(span.End, 0)
	}
	if err := errors.Join(it.Error(), it.Close()); err != nil {
		return fmt.Errorf("%s: %s", t.path, firstLine(err))
	}
	return nil
}
