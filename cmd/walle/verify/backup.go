package verify

import (
	"context"
	"time"

	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/backup"
)

// verifyBackup checks that all records of a backup or an archive can be restored.
func verifyBackup(ctx context.Context, o options, r *report) error {
	r.began = time.Now()
	p, err := place.Open(ctx, o.backup, place.Options{Endpoint: o.endpoint, Notify: r.bar.Line})
	if err != nil {
		return err
	}
	found, err := backup.Verify(ctx, p, o.streams, r.bar)
	r.Streams, r.Entries = found.Streams, found.Entries
	for _, d := range found.Damage {
		r.damage(finding{Stream: d.Stream, StreamID: d.StreamID, Archive: found.Archive, First: d.First, Last: d.Last,
			What: d.What, Hint: d.Hint})
	}
	return err
}
