package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/walle-log/walle/catalog/state"
)

// During a move, neither location has all entries, and the former one never has again. A restore has no catalog, so a
// note at each location names the other.

func (r Root) moveNote() string { return r.Cluster + "/other-location" }

// OtherLocation returns a location that may have entries which this one lacks; "" if there is none.
func (r Root) OtherLocation(ctx context.Context) (string, error) {
	url, err := r.Store.Get(ctx, r.moveNote())
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(url), err
}

// EndMove says that this location has all entries.
func (r Root) EndMove(ctx context.Context) error { return r.Store.Remove(ctx, r.moveNote()) }

// noteMove writes both notes. A former location that takes no note takes no new objects either.
func (s *Service) noteMove(ctx context.Context, from, to state.Location) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	note := func(at, other state.Location) error {
		root, err := s.Root(ctx, at)
		if err != nil {
			return err
		}
		return root.Store.Put(ctx, root.moveNote(), []byte(other.URL))
	}
	if err := note(to, from); err != nil {
		return err
	}
	disputed := s.cfg.Catalog.Snapshot().Archive().Disputed(from.ID)
	if !disputed && s.Ownership.Establish(ctx, from) == Owned { // otherwise another cluster may stay there
		_ = note(from, to)
	}
	return nil
}

// checkNotInside refuses a location inside another one: after the move, deleting the former would delete both.
func checkNotInside(to state.Location, others []state.Location) error {
	for _, other := range others {
		if to.Endpoint == other.Endpoint && strings.HasPrefix(strings.TrimRight(to.URL, "/"), strings.TrimRight(other.URL, "/")+"/") {
			return state.Invalid(fmt.Sprintf("The location is inside the archive at %s.", other.URL), "Choose one beside it.")
		}
	}
	return nil
}
