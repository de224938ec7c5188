package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/walle-log/walle/archive/timeline"
	"github.com/walle-log/walle/catalog/state"
)

// During a move, neither location has all entries, and the former one never has again. A restore has no catalog, and a
// recovered one may have missed the move. So a note at each location names the other.

// MoveNote names the other location of a move. It has no URL if the cluster has left without one, or if it is damaged.
type MoveNote struct {
	URL      string
	Endpoint string   `json:",omitempty"`
	Branches []uint64 `json:",omitempty"` // as in a Record
}

// Names reports whether the note is about a location.
func (n MoveNote) Names(at state.Location) bool { return n.URL == at.URL && n.Endpoint == at.Endpoint }

func (n MoveNote) String() string {
	switch {
	case n.URL == "":
		return "an unknown location"
	case n.Endpoint != "":
		return fmt.Sprintf("%q at %s", n.URL, n.Endpoint)
	}
	return fmt.Sprintf("%q", n.URL)
}

func (r Root) movedFrom() string { return r.Cluster + "/moved-from" }

func (r Root) movedTo(id timeline.ID) string {
	if id == 0 {
		return r.Cluster + "/moved-to"
	}
	return r.timelines() + timeline.Moved.File(id)
}

// departure returns the note that a timeline has left when it moved away from here, or nil.
func (r Root) departure(ctx context.Context, tree timeline.Tree, id timeline.ID) (*MoveNote, error) {
	if id != 0 && !tree.Was(timeline.Moved, id) {
		return nil, nil
	}
	return r.moveNote(ctx, r.movedTo(id))
}

// OtherLocation returns the note of a location that may have entries of a line which this one lacks, or nil.
func (r Root) OtherLocation(ctx context.Context, tree timeline.Tree, line timeline.Line) (*MoveNote, error) {
	for _, id := range slices.Backward(line.From(0)) {
		if note, err := r.departure(ctx, tree, id); err != nil || note != nil {
			return note, err
		}
	}
	return r.moveNote(ctx, r.movedFrom())
}

func (r Root) moveNote(ctx context.Context, name string) (*MoveNote, error) {
	data, err := r.Store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	note := new(MoveNote)
	_ = json.Unmarshal(data, note) // a damaged note still tells of a move
	return note, err
}

func (r Root) putNote(ctx context.Context, name string, other state.Location, a *state.Archive) error {
	data, _ := json.Marshal(MoveNote{URL: other.URL, Endpoint: other.Endpoint, Branches: a.Branches.Numbers()}) // plain fields
	return r.Store.Put(ctx, name, append(data, '\n'))
}

// EndMove says that this location has all entries of a line.
func (r Root) EndMove(ctx context.Context, line timeline.Line) error {
	tree := timeline.NewTree()
	err := r.ReadTimelines(ctx, tree)
	for _, t := range line.Timelines {
		if tree.Was(timeline.Moved, t.ID) {
			err = cmp.Or(err, r.Store.Remove(ctx, r.movedTo(t.ID)))
		}
	}
	return cmp.Or(err, r.Store.Remove(ctx, r.movedTo(0)), r.Store.Remove(ctx, r.movedFrom()))
}

// noteTimeout limits the wait for a former location, which may be gone for good.
const noteTimeout = 10 * time.Second

// noteMove writes both notes. If the former location takes none, Look tries again as long as the cluster uses it.
func (s *Service) noteMove(ctx context.Context, to state.Location, force bool) error {
	a := s.cfg.Catalog.Snapshot().Archive()
	from, ok := a.Location(a.Current)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	root, err := s.Root(ctx, to)
	if err == nil && !force {
		err = root.putNote(ctx, root.movedFrom(), from, a)
	}
	if err == nil {
		s.noteDeparture(ctx, a, from, to)
	}
	return err
}

// noteDeparture writes the note at the former location, if the cluster can. The statement warns otherwise: see IsNoted.
func (s *Service) noteDeparture(ctx context.Context, a *state.Archive, from, to state.Location) {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	s.Ownership.Learn(ctx)
	if root, err := s.Root(ctx, from); err == nil && s.Ownership.Look(ctx, from) == nil && s.Ownership.CheckWrite(a, from) == nil {
		_ = root.putNote(ctx, root.movedTo(a.Timelines.Current()), to, a)
	}
}

// IsNoted reports whether a former location is known to name the one to which the archive has moved.
func (s *Service) IsNoted(ctx context.Context, from, to state.Location) bool {
	ctx, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	root, err := s.Root(ctx, from)
	if err != nil {
		return false
	}
	note, err := root.moveNote(ctx, root.movedTo(s.cfg.Catalog.Snapshot().Archive().Timelines.Current()))
	return err == nil && note != nil && note.Names(to)
}
