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
	"github.com/walle-log/walle/internal/backoff"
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

// Departure is what an operator has decided about the location that the cluster leaves.
type Departure struct {
	Force    bool             // its objects are not moved, and it need not take a note, so it may be gone
	OnNoNote func(*NoteError) // called if the cluster leaves it without a note; may be nil
}

// NoteError says that the location which the cluster would leave takes no note.
type NoteError struct {
	At  state.Location
	Err error
}

func (e *NoteError) Error() string {
	return fmt.Sprintf("%s takes no note of the move: %v", e.At.URL, e.Err)
}

// noteMove writes both notes. If the former location takes none, Look tries again as long as the cluster uses it.
func (s *Service) noteMove(ctx context.Context, a *state.Archive, to state.Location, how Departure) error {
	limited, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	root, err := s.Root(limited, to)
	if err == nil && !how.Force {
		err = root.putNote(limited, root.movedFrom(), a.InUse()[0], a)
	}
	if err != nil {
		return s.unusable(ctx, s.cfg.Self, err)
	}
	return s.noteDeparture(ctx, a, to, how)
}

func (s *Service) noteDeparture(ctx context.Context, a *state.Archive, to state.Location, how Departure) error {
	return s.writeAtFormer(ctx, a.InUse()[0], how, func(ctx context.Context, root Root) error {
		return root.putNote(ctx, root.movedTo(a.Timelines.Current()), to, a)
	})
}

// checkDeparture fails as noteDeparture would, while the statement has changed nothing yet.
func (s *Service) checkDeparture(ctx context.Context, a *state.Archive, how Departure) error {
	how.OnNoNote = nil
	return s.writeAtFormer(ctx, a.InUse()[0], how, func(ctx context.Context, root Root) error {
		name := root.Cluster + "/probes/" + probeName
		defer func() { _ = root.Store.Remove(ctx, name) }() // it only takes space
		return root.Store.Put(ctx, name, []byte(probeText))
	})
}

// writeAtFormer calls write if the cluster may change the location that it leaves. Without a note, that location looks
// complete to a recovery from earlier snapshots, so a failure is a *NoteError, unless the move is forced. A foreign
// location needs no note either: its history goes on in the cluster that owns it, and a copy has to be able to leave it.
func (s *Service) writeAtFormer(ctx context.Context, from state.Location, how Departure, write func(context.Context, Root) error) error {
	o := s.Ownership
	limited, cancel := context.WithTimeout(ctx, noteTimeout)
	defer cancel()
	root, err := s.Root(limited, from)
	if err == nil {
		err = root.Check(limited)
	}
	for again := err == nil; again; { // after a start, the cluster takes a moment to begin its timeline
		o.Learn(limited)
		err = cmp.Or(o.Look(limited, from), o.CheckWrite(s.cfg.Catalog.Snapshot().Archive(), from))
		again = (err == errNoTimeline || errors.Is(err, state.ErrMovedOn)) && backoff.Sleep(limited, noteTimeout/20)
	}
	if err == nil {
		err = write(limited, root)
	}
	switch {
	case err == nil:
		return nil
	case how.Force || errors.Is(err, ErrForeign):
		if how.OnNoNote != nil {
			how.OnNoNote(&NoteError{from, err})
		}
		return nil
	case ctx.Err() != nil:
		return s.unusable(ctx, s.cfg.Self, err)
	}
	return &NoteError{from, err}
}
