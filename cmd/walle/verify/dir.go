package verify

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/engine/store/datadir"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
	"github.com/walle-log/walle/server"
)

// stepBytes is how many bytes are checked between two updates of the progress.
const stepBytes = 4 << 20

// systemName is the name of the catalog's stream in this command.
const systemName = "system"

// dirVerifier verifies a data directory.
type dirVerifier struct {
	store   *store.Store
	names   *state.Snapshot
	report  *report
	state   *progress
	keeping bool // the progress can be saved
}

func verifyDir(ctx context.Context, o options, r *report) (err error) {
	// Discard Pebble's messages: it would log the damage as well, in its own words.
	s, err := store.Open(store.Config{Dir: o.dir, ReadOnly: true, Logger: slog.New(slog.DiscardHandler)})
	var refused *datadir.Error
	switch {
	case errors.As(err, &refused) && refused.Kind == datadir.Locked:
		return unverified("%w. Stop the node that runs on it, or verify the running cluster with --dsn", err)
	case errors.Is(err, fs.ErrNotExist):
		return unverified("%s is no data directory: %w", o.dir, err)
	case err != nil:
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()

	if o.resume == "" {
		dir, err := filepath.Abs(o.dir) // the file must be beside the directory, even if that is given as "."
		if err != nil {
			return err
		}
		o.resume = dir + ".verify"
	}
	v := &dirVerifier{store: s, report: r, keeping: true}
	v.readNames()
	resumed := false
	if v.state, resumed, err = loadProgress(o, s); err != nil {
		return err
	}
	streams, err := s.VerifiedStreams()
	if err != nil {
		return err
	}
	identify := func(id replication.StreamID) (string, uint64) { return v.name(id), uint64(id) }
	if streams, err = choose(streams, o.streams, "data directory", identify); err != nil {
		return err
	}
	r.began, r.tally = time.Now(), v.state.Tally
	if resumed {
		r.bar.Line(fmt.Sprintf("continuing the run that began at %s; --restart starts from the beginning", v.state.Began.Format(time.DateTime)))
		for _, f := range r.Findings {
			r.tell(f)
		}
	}
	return v.run(ctx, streams)
}

// readNames reads the names of streams from the catalog. Damage in the catalog is only mentioned here. It becomes a
// finding when the catalog's own stream is checked.
func (v *dirVerifier) readNames() {
	founders, err := server.Founders(v.store)
	if err != nil {
		v.report.bar.Line("the founding members of the cluster are not known: " + err.Error())
	}
	if v.names, err = catalog.Inspect(v.store, v.store, founders); err != nil {
		v.report.bar.Line("names of streams may be missing: " + err.Error())
	}
}

func (v *dirVerifier) name(id replication.StreamID) string {
	if d, ok := v.names.StreamByID(node.StreamOf(id)); ok {
		return d.Label()
	}
	if id == replication.SystemStream {
		return systemName
	}
	return ""
}

// run checks one stream after the other.
func (v *dirVerifier) run(ctx context.Context, streams []replication.StreamID) error {
	total := v.state.Tally.Entries
	for _, id := range streams {
		if id <= v.state.Through {
			continue
		}
		left, err := v.left(id)
		if err != nil {
			return err
		}
		total += left
	}
	v.report.bar.Start(v.state.Tally.Entries, total)
	for _, id := range streams {
		if id <= v.state.Through {
			continue
		}
		if err := v.stream(ctx, id); err != nil {
			return err
		}
		v.report.Streams++
		v.state.Through, v.state.In, v.state.At, v.state.Tally = id, 0, store.Bookmark{}, v.report.tally
		v.keep(false)
	}
	return v.state.remove()
}

// left returns how many entries of a stream are still to be checked.
func (v *dirVerifier) left(id replication.StreamID) (uint64, error) {
	check, err := v.store.Verify(id, v.at(id))
	if err != nil {
		return 0, err
	}
	return check.Left(), nil
}

// at returns the position from which to check a stream.
func (v *dirVerifier) at(id replication.StreamID) store.Bookmark {
	if id == v.state.In {
		return v.state.At
	}
	return store.Bookmark{}
}

func (v *dirVerifier) stream(ctx context.Context, id replication.StreamID) error {
	check, err := v.store.Verify(id, v.at(id))
	if err != nil {
		return err
	}
	name := v.name(id)
	for done := false; !done; {
		if ctx.Err() != nil {
			v.keep(true)
			return unverified("stopped at %.0f %%; the same command continues from there", v.report.bar.Part()*100)
		}
		var bytes int64
		var found []store.Damage
		before := check.Left()
		bytes, found, done, err = check.Step(stepBytes)
		if err != nil {
			return fmt.Errorf("stream %q (%d), at entry %d: %w", name, id, check.Next(), err)
		}
		for _, d := range found {
			v.report.damage(finding{
				Stream: name, StreamID: uint64(id), First: uint64(d.First), Last: uint64(d.Last), What: d.What, Hint: v.hint(check, d),
			})
		}
		n := before - min(before, check.Left())
		v.report.Entries += n
		v.report.Bytes += bytes
		v.report.bar.Add(n, fmt.Sprintf("stream %q, entry %d", name, check.Next()))
		// Directly after damage there is no valid checkpoint.
		if at := check.Bookmark(); at.Next != 0 {
			v.state.In, v.state.At, v.state.Tally = id, at, v.report.tally
			v.keep(false)
		}
	}
	return nil
}

// keep saves the progress. A failure does not end the run, and is reported only once.
func (v *dirVerifier) keep(now bool) {
	if err := v.state.save(now); err != nil && v.keeping {
		v.keeping = false
		v.report.bar.Line("the progress cannot be saved, so an interrupted run starts from the beginning: " + err.Error())
	}
}

// hint returns advice for an operator about d.
func (v *dirVerifier) hint(check *store.Verifier, d store.Damage) string {
	var others []string
	for _, m := range check.Members() {
		if m == v.store.Identity().NodeID {
			continue
		}
		name := m.String()
		if n, ok := v.names.NodeByID(m); ok {
			name = n.Name
		}
		others = append(others, name)
	}
	slices.Sort(others)
	switch {
	case d.First == 0:
		return "Keep the directory. The replica keeps out of everything, until the stream is dropped; the stream is safe while a majority of its other replicas is."
	case len(others) == 0:
		return "There is no other replica: these entries are lost, unless there is a backup. All others can be read."
	}
	return fmt.Sprintf("Start the node: it fetches these entries from %s.", strings.Join(others, ", "))
}
