package archive

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/archive/timeline"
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

func (r Root) movedFrom() string { return r.Cluster + "/moved-from" }

func (r Root) movedTo(id timeline.ID) string {
	if id == 0 {
		return r.Cluster + "/moved-to"
	}
	return r.timelines() + timeline.Moved.File(id)
}

// lastMove returns the last note that some timelines, and perhaps timeline 0, have left when they moved away from here.
func (r Root) lastMove(ctx context.Context, tree timeline.Tree, line []state.Timeline, orZero bool) (MoveNote, error) {
	for _, t := range slices.Backward(line) {
		if !tree.Was(timeline.Moved, t.ID) {
			continue
		}
		if note, err := r.moveNote(ctx, r.movedTo(t.ID)); err != nil || note.Address != "" {
			return note, err
		}
	}
	if !orZero {
		return MoveNote{}, nil
	}
	return r.moveNote(ctx, r.movedTo(0))
}

// OtherLocation returns a note of a location that may have entries of a line which this one lacks.
func (r Root) OtherLocation(ctx context.Context, tree timeline.Tree, line timeline.Line) (MoveNote, error) {
	if note, err := r.lastMove(ctx, tree, line.Timelines, true); err != nil || note.Address != "" {
		return note, err
	}
	return r.moveNote(ctx, r.movedFrom())
}

// moveNote reads a note. One that is damaged has only its Address.
func (r Root) moveNote(ctx context.Context, name string) (note MoveNote, err error) {
	data, err := r.Store.Get(ctx, name)
	if errors.Is(err, fs.ErrNotExist) {
		return MoveNote{}, nil
	}
	if json.Unmarshal(data, &note) != nil {
		note = MoveNote{}
	}
	note.Address = r.Address(name)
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
	if err != nil {
		return err
	}
	s.Ownership.Learn(ctx)
	if root, err = s.Root(ctx, from); err == nil && s.Ownership.Look(ctx, from) == nil && s.Ownership.CheckWrite(a, from) == nil {
		_ = root.putNote(ctx, root.movedTo(a.Timelines.Current()), to, a) // see IsNoted
	}
	return nil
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
