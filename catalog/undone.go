package catalog

import (
	"fmt"

	"github.com/walle-log/walle/catalog/state"
)

// metaUndone is the record of Catalog.undone: a saved fold, or empty. The recovered catalog replaces the saved one before
// search has run, and a crash in between must not lose the only description of a stream.
const metaUndone = "undone"

// keepUndone keeps a fold whose last changes a recovery has undone, until dropUndone.
func (c *Catalog) keepUndone(f *state.Fold) error {
	c.undone.Store(f.Snapshot())
	return c.cfg.Meta.SetMeta(metaUndone, f.Encode())
}

func (c *Catalog) loadUndone() error {
	buf, _, err := c.cfg.Meta.Meta(metaUndone)
	if err != nil || len(buf) == 0 {
		return err
	}
	f, err := state.LoadFold(buf, c.cfg.Founders)
	if err != nil {
		return fmt.Errorf("read the saved catalog from before the recovery: %w", err)
	}
	c.undone.Store(f.Snapshot())
	return nil
}

func (c *Catalog) dropUndone() {
	if c.undone.Swap(nil) != nil {
		_ = c.cfg.Meta.SetMeta(metaUndone, nil) // if the record stays, the next start searches with it again
	}
}
