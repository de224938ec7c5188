package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/walle-log/walle/catalog/state"
)

// During a move, neither location has all entries, and the former one never has again. A restore has no catalog, and a
// recovered one may have missed the move. So a note at each location names the other.

// MoveNote names the other location of a move.
type MoveNote struct {
	URL      string
	Endpoint string   `json:",omitempty"`
	Branches []uint64 `json:",omitempty"` // as in a Record
	Address  string   `json:"-"`          // of the note; "" if there is none
}

// Names reports whether the note is about a location.
func (n MoveNote) Names(at state.Location) bool { return n.URL == at.URL && n.Endpoint == at.Endpoint }

func (n MoveNote) String() string {
	if n.Endpoint != "" {
		return fmt.Sprintf("%q at %s", n.URL, n.Endpoint)
	}
	return fmt.Sprintf("%q", n.URL)
}

const movedTo, movedFrom = "/moved-to", "/moved-from"

// MovedTo returns the note that the cluster has left when it moved away from this location.
func (r Root) MovedTo(ctx context.Context) (MoveNote, error) { return r.moveNote(ctx, movedTo) }

// OtherLocation returns a note of a location that may have entries which this one lacks.
func (r Root) OtherLocation(ctx context.Context) (MoveNote, error) {
	if note, err := r.MovedTo(ctx); err != nil || note.Address != "" {
		return note, err
	}
	return r.moveNote(ctx, movedFrom)
}

// moveNote reads a note. One that is damaged has only its Address.
func (r Root) moveNote(ctx context.Context, name string) (note MoveNote, err error) {
	data, err := r.Store.Get(ctx, r.Cluster+name)
	if errors.Is(err, fs.ErrNotExist) {
		return MoveNote{}, nil
	}
	if json.Unmarshal(data, &note) != nil {
		note = MoveNote{}
	}
	note.Address = r.Address(r.Cluster + name)
	return note, err
}

// EndMove says that this location has all entries.
func (r Root) EndMove(ctx context.Context) error {
	return errors.Join(r.Store.Remove(ctx, r.Cluster+movedTo), r.Store.Remove(ctx, r.Cluster+movedFrom))
}

// noteMove writes both notes. A former location that takes no note takes no new objects either.
func (s *Service) noteMove(ctx context.Context, from, to state.Location) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	a := s.cfg.Catalog.Snapshot().Archive()
	note := func(at state.Location, name string, other state.Location) error {
		root, err := s.Root(ctx, at)
		if err != nil {
			return err
		}
		data, _ := json.Marshal(MoveNote{URL: other.URL, Endpoint: other.Endpoint, Branches: a.Branches.Numbers()}) // plain fields
		return root.Store.Put(ctx, root.Cluster+name, append(data, '\n'))
	}
	if err := note(to, movedFrom, from); err != nil {
		return err
	}
	if !a.Disputed(from.ID) && s.Ownership.Establish(ctx, from) == Owned { // otherwise another cluster may stay there
		_ = note(from, movedTo, to) // see IsNoted
	}
	return nil
}

// IsNoted reports whether a former location is known to name the one to which the archive has moved.
func (s *Service) IsNoted(ctx context.Context, from, to state.Location) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	root, err := s.Root(ctx, from)
	if err != nil {
		return false
	}
	note, err := root.MovedTo(ctx)
	return err == nil && note.Names(to)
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
