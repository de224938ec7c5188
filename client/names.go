package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/internal/statelog"
)

// Commands have names, and a log records which names are enabled. Three rules make deployments safe:
//
//  1. The leader appends no command whose name is not enabled.
//  2. An instance that lacks an enabled name stops. It learns of the names from the entry that enables them. If its state
//     begins beyond that entry, it looks the names up first.
//  3. Every mark, which is the entry that completes a snapshot or a checkpoint, repeats the names that were enabled
//     before it. So no trim loses them.
//
// These rules keep an instance from skipping a command that it does not know, and then taking a snapshot that lacks the
// command's effect. upgrade.go decides when names are enabled. A wrong decision there stops old instances too early,
// but loses nothing.

// names is a set of names, sorted. It is never changed.
type names []string

func (n names) has(name string) bool {
	_, found := slices.BinarySearch(n, name)
	return found
}

func (n names) union(other []string) names {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(n, other))))
}

func (n names) intersection(other []string) names {
	return slices.DeleteFunc(slices.Clone(n), func(name string) bool { return !slices.Contains(other, name) })
}

// lacks returns the names in wanted that are not in n.
func (n names) lacks(wanted []string) (missing names) {
	for _, name := range wanted {
		if !n.has(name) {
			missing = append(missing, name)
		}
	}
	return missing
}

func (n names) String() string { return `"` + strings.Join(n, `", "`) + `"` }

func (s State) names() names { return slices.Sorted(maps.Keys(s.Commands)) }

func (n names) check() error {
	for _, name := range n {
		if !statelog.IsName(name) {
			return fmt.Errorf("State.Commands has %q, but %s", name, statelog.NameRule)
		}
	}
	if size := len(strings.Join(n, " ")); size > statelog.MaxNamesBytes {
		return fmt.Errorf("the names of State.Commands take %d bytes, and the limit is %d", size, statelog.MaxNamesBytes)
	}
	return nil
}

// vocabulary holds the names of the commands that a program knows, and the names that its log has enabled. Any
// goroutine may use it, even while a callback of State runs.
type vocabulary struct {
	known    names
	knowsAll bool // for an import, which applies nothing

	adding  sync.Mutex
	enabled atomic.Pointer[names] // only grows; on a follower it may be ahead of the state
}

func (v *vocabulary) enabledNames() names {
	if n := v.enabled.Load(); n != nil {
		return *n
	}
	return nil
}

// learn records names that the log has enabled. It fails if the program lacks one of them.
func (v *vocabulary) learn(s stream, enabled []string) error {
	v.adding.Lock()
	defer v.adding.Unlock()
	v.enabled.Store(new(v.enabledNames().union(enabled)))
	if missing := v.known.lacks(enabled); len(missing) > 0 && !v.knowsAll {
		return s.outdated(missing)
	}
	return nil
}

func (s stream) outdated(missing names) error {
	return stateError{fmt.Sprintf("follow stream %q", string(s)),
		fmt.Errorf("%w: the service has enabled %v, which State.Commands lacks. Run a version that has every enabled name", ErrOutdated, missing)}
}

// Enabled reports whether the log has enabled a name of State.Commands, as far as this instance knows. Once Enabled
// returns true, no instance that lacks the name will apply what this instance writes. So call Enabled before you write
// a new format of snapshots or of Update, or before you use a new command in place of an old one. It makes no request,
// and takes no lock.
//
// Do not let the effect of a command depend on the result: a follower may know of a name before it reaches the entry
// that enables the name.
func (r *Replica) Enabled(name string) bool { return r.machine.vocabulary.enabledNames().has(name) }

// lastNamesQuery returns a query that finds the last entry that lists the log's enabled names. The search ends at the
// last mark, which repeats the names if there were any.
func (s stream) lastNamesQuery() string {
	const sql = "SELECT data FROM %s WHERE %s OR %s ORDER BY entry_id DESC LIMIT 1"
	return fmt.Sprintf(sql, s.sql(), entryIsMark, beginsWith(statelog.NamesHeader))
}

// recallNames looks up the enabled names, for a state that does not read the log from its first entry.
func (r *Replica) recallNames(ctx context.Context) error {
	row, err := r.search(ctx, r.stream.lastNamesQuery())
	if err != nil || row == nil {
		return err
	}
	return r.machine.vocabulary.learn(r.stream, statelog.Parse(row[0]).Names)
}

// checkCall fails unless a command of that name may be appended.
func (r *Replica) checkCall(name string) error {
	switch apply, known := r.machine.state.Commands[name]; {
	case !known:
		return fmt.Errorf("%w: State.Commands lacks %q. Add it, deploy that version, and call Upgrade", ErrNotEnabled, name)
	case apply == nil:
		return fmt.Errorf("%q has no function in State.Commands, so it is no command", name)
	case !r.Enabled(name):
		return fmt.Errorf("%w: stream %q does not take %q yet. Call Upgrade once every instance runs this version; "+
			"older versions stop then (docs/guide/deploy.md)", ErrNotEnabled, string(r.stream), name)
	}
	return nil
}

var errNoApply = errors.New("State.Apply is nil, so a command needs a name: use Call")

// enable appends an entry that enables the wanted names, unless they are already enabled.
//
// It holds the lock reign.turn until the local state machine has applied that entry, even if ctx ends. So the holder of
// that lock always knows all names of the log, and a mark never repeats fewer names than were enabled before it.
func (g *reign) enable(ctx context.Context, wanted names) error {
	if err := g.lock(ctx); err != nil {
		return err
	}
	enabled := g.replica.machine.vocabulary.enabledNames()
	if len(enabled.lacks(wanted)) == 0 {
		g.unlock()
		return nil
	}
	sent, err := g.submitInTurn(ctx, new(series), statelog.Enable(enabled.union(wanted)))
	if err != nil {
		g.unlock()
		return err
	}
	go func() { // reign.run waits for this goroutine by locking reign.turn
		<-sent.done
		g.unlock()
	}()
	_, err = sent.wait(ctx)
	return err
}

// enableFirst enables the first names of an empty log, before the leader begins its work in reign.run. If the log is
// full, enableFirst waits for space. A program that lacks one of the names stops, and leaves the log to a later
// version.
func (g *reign) enableFirst(ctx context.Context) error {
	r := g.replica
	first, err := r.driver.firstNames(ctx, g.claim)
	if err != nil || len(first) == 0 {
		return err
	}
	if missing := r.machine.vocabulary.known.lacks(first); len(missing) > 0 { // other partitions have already enabled these names
		return r.stream.outdated(missing)
	}
	for data := statelog.Enable(first); ; sleep(ctx, time.Second) {
		sent, err := g.send(ctx, new(series), data)
		if err == nil {
			_, err = sent.Wait(ctx)
		}
		switch {
		case err == nil:
			_, err = r.machine.consume(sent.position, sent.appended, data)
			return err
		case !hasCode(err, codeDiskFull):
			<-ctx.Done() // any other failure ends the claim, and the next leader begins again
			return err
		}
		r.client.log().Warn("walle: retrying", "stream", string(r.stream), "error", err)
	}
}
