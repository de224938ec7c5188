package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/archive/place"
	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/cmd/walle/internal/terminal"
)

// source is something to restore from: the history of a backup, or the inventory of an archive. None of its methods
// writes anything.
type source interface {
	list(ctx context.Context, out output.Printer, streams []string) error
	plan(ctx context.Context, s selection, warn func(string)) (*plan, error)
	verify(ctx context.Context, streams []string, bar *terminal.Bar) (Verified, error)
}

// openSource returns the backup in a place, or else its archive.
func openSource(ctx context.Context, p place.Place, choose timelineChoice, warn func(string)) (source, error) {
	h, err := openHistory(ctx, p)
	if err != nil {
		return nil, err
	}
	_, err = archive.OpenRoot(ctx, p)
	switch {
	case len(h.records) > 0:
		if err == nil {
			warn(fmt.Sprintf("%s has both a backup and an archive. Only walle restore --from-archive reads the archive", p))
		}
		return h, nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s: there is no complete backup, and no archive.json. "+
			"If walle backup was interrupted, run it again", p)
	}
	return openInventory(ctx, p, choose, warn)
}
