package catalog

import (
	"fmt"
	"sync/atomic"

	"github.com/walle-log/walle/catalog/state"
)

// metaUndone names the record in which Undone is stored. It holds a saved fold, or is empty.
const metaUndone = "undone"

// Undone keeps this node's catalog from before a recovery that has undone the catalog's last changes. That old
// catalog may have the only description of some stream, so it stays on disk until package control/recovery has
// searched this node's copies.
type Undone struct {
	meta     Meta
	snapshot atomic.Pointer[state.Snapshot]
}

func loadUndone(meta Meta, founders []state.Node) (*Undone, error) {
	u := &Undone{meta: meta}
	buf, _, err := meta.Meta(metaUndone)
	if err != nil || len(buf) == 0 {
		return u, err
	}
	f, err := state.LoadFold(buf, founders)
	if err != nil {
		return nil, fmt.Errorf("read the saved catalog from before the recovery: %w", err)
	}
	u.snapshot.Store(f.Snapshot())
	return u, nil
}

func (u *Undone) keep(f *state.Fold) error {
	u.snapshot.Store(f.Snapshot())
	return u.meta.SetMeta(metaUndone, f.Encode())
}

// Snapshot returns the undone catalog; nil if there is none.
func (u *Undone) Snapshot() *state.Snapshot { return u.snapshot.Load() }

// Drop deletes the undone catalog.
func (u *Undone) Drop() {
	if u.snapshot.Swap(nil) != nil {
		_ = u.meta.SetMeta(metaUndone, nil) // if the record remains, the next start only repeats the search
	}
}
