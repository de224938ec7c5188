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

// While an archive moves, neither location has all entries, and the former location will never again have all of them.
// A restore has no catalog from which it could learn of the move, and a recovered catalog may have missed the move. So
// each of the two locations gets a note that names the other.

// MoveNote names the other location of a move. It has no URL if the cluster has left without a new location, or if
// the note is damaged.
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

// departure returns the note that timeline id wrote when it moved away from this location, or nil.
func (r Root) departure(ctx context.Context, tree timeline.Tree, id timeline.ID) (*MoveNote, error) {
	if id != 0 && !tree.Was(timeline.Moved, id) {
		return nil, nil
	}
	return r.moveNote(ctx, r.movedTo(id))
}

// OtherLocation returns a note that names another location, which may have entries of the line that this location
// lacks. It returns nil if there is no such note.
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

// EndMove removes the move notes, which declares that this location has all entries of the line.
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
	Force    bool             // do not move the objects, and do not insist on writing a note: the location may be gone
	OnNoNote func(*NoteError) // called if the cluster leaves it without a note; may be nil
}

// NoteError means that the move note cannot be written to the location that the cluster would leave.
type NoteError struct {
	At  state.Location
	Err error
}

func (e *NoteError) Error() string {
	return fmt.Sprintf("%s takes no note of the move: %v", e.At.URL, e.Err)
}

// noteMove writes the notes at both locations. If writing to the former location fails, Look retries for as long
// as the cluster uses that location.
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

// checkDeparture tests whether noteDeparture would succeed, before the statement has changed anything.
func (s *Service) checkDeparture(ctx context.Context, a *state.Archive, how Departure) error {
	how.OnNoNote = nil
	return s.writeAtFormer(ctx, a.InUse()[0], how, func(ctx context.Context, root Root) error {
		name := root.Cluster + "/probes/" + probeName
		defer func() { _ = root.Store.Remove(ctx, name) }() // a leftover file is harmless
		return root.Store.Put(ctx, name, []byte(probeText))
	})
}

// writeAtFormer calls write if the cluster may change the location that it is leaving.
//
// Without a move note, a cluster that is recovered from earlier disk snapshots would take that location for complete.
// So a failure is returned as a *NoteError, with two exceptions. One is a forced move. The other is a Foreign location,
// which this cluster may only read: another cluster owns it, and a copy must still be able to leave it.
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
