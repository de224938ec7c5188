package ledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/failover/decide"
	"github.com/walle-log/walle/failover/wal"
)

// MaxAppend is the most WAL that callers should pass at once.
const MaxAppend = 4 << 20

// Writer appends to a ledger under its claim. Apart from Send, a call returns when its entries are committed. Appends are
// committed in order, and a failed one ends the claim, so the WAL has no holes. It is safe for concurrent use.
type Writer struct {
	Claim  *client.Claim
	ledger *Ledger

	sending sync.Mutex // guards sent, and is held until an append is queued
	sent    version

	mu        sync.Mutex // guards committed
	committed version
}

// version is the ledger as of one entry.
type version struct {
	state       decide.State
	id, stateID int64 // the ids of that entry, and of the latest state entry
}

// Campaign waits for the claim. ctx limits only the wait.
func (l *Ledger) Campaign(ctx context.Context, server string, lease time.Duration) (*Writer, error) {
	return l.claim(ctx, client.Options{Name: server, Lease: lease})
}

// TryClaim takes the claim for an operator's command. It fails if a server has it.
func (l *Ledger) TryClaim(ctx context.Context) (*Writer, error) {
	return l.claim(ctx, client.Options{Name: "walle postgres", NoWait: true})
}

// IsHeld reports whether a claim that does not wait has failed because a server has the stream.
func IsHeld(err error) bool {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	return ok && refusal.Code == "55P03"
}

// Vacant reports whether it seems that no server has the claim.
func (l *Ledger) Vacant(ctx context.Context) bool {
	for holder, err := range l.client.Observe(ctx, l.name) {
		return err == nil && holder.Name == ""
	}
	return false
}

func (l *Ledger) claim(ctx context.Context, opts client.Options) (*Writer, error) {
	claim, err := l.campaign(ctx, l.name, opts)
	if err != nil {
		return nil, err
	}
	s, last, err := l.load(ctx)
	if err == nil && last.stored.Entry != claim.Tail() {
		err = fmt.Errorf("the claim of stream %q was lost at once", l.name)
	}
	if err != nil {
		resign(claim)
		return nil, err
	}
	now := version{state: s, id: claim.Tail(), stateID: last.state}
	return &Writer{Claim: claim, ledger: l, sent: now, committed: now}, nil
}

// Resign releases the claim.
func (w *Writer) Resign() { resign(w.Claim) }

func resign(claim *client.Claim) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = claim.Resign(ctx) // if this fails, the lease expires
}

// State returns the committed state.
func (w *Writer) State() decide.State {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.committed.state
}

// Append appends WAL, which must begin where the previous append ends.
func (w *Writer) Append(start wal.Position, data []byte) error { return w.Send(start, data)() }

// Send is like Append, but does not wait for the commit. It copies the data. State includes the new WAL once the
// returned function wait has succeeded.
func (w *Writer) Send(start wal.Position, data []byte) (wait func() error) {
	w.sending.Lock()
	defer w.sending.Unlock()
	if end := w.sent.state.End; start != end {
		return failed(fmt.Errorf("the WAL at %s does not continue the stream, which ends at %s", start, end))
	}
	return w.sendLocked(w.sent.state, false, data)
}

func failed(err error) (wait func() error) { return func() error { return err } }

// Begin appends the state of a new timeline together with its first WAL, which begins at s.End (P5).
func (w *Writer) Begin(s decide.State, data []byte) error {
	w.sending.Lock()
	defer w.sending.Unlock()
	return w.sendLocked(s, true, data)()
}

// Update appends a changed state. The function change must not alter History or End.
func (w *Writer) Update(change func(decide.State) decide.State) error {
	w.sending.Lock()
	defer w.sending.Unlock()
	return w.sendLocked(change(w.sent.state), true, nil)()
}

// Restate appends the state as it is.
func (w *Writer) Restate() error { return w.Update(func(s decide.State) decide.State { return s }) }

// Pin pauses failovers in favor of a server. If the name is empty, Pin resumes failovers.
func (w *Writer) Pin(server string) error {
	return w.Update(func(s decide.State) decide.State { s.Pinned = server; return s })
}

func (w *Writer) sendLocked(s decide.State, changed bool, data []byte) (wait func() error) {
	var group [][]byte
	stateID := w.sent.stateID
	add := func(kind byte, body []byte) {
		group = append(group, entry{kind: kind, state: stateID, timeline: s.Timeline(), end: s.End, body: body}.encode())
	}
	if changed {
		body, err := json.Marshal(s)
		if err != nil {
			return failed(err)
		}
		stateID = w.sent.id + 1
		add(kindState, body)
	}
	for body := range slices.Chunk(data, maxBody) {
		s.End += wal.Position(len(body))
		add(kindWAL, body)
	}
	next := version{state: s, id: w.sent.id + int64(len(group)), stateID: stateID}
	pending := w.Claim.Send(w.Claim.Context(), group...)
	w.sent = next
	return func() error { return w.await(pending, next) }
}

func (w *Writer) await(pending *client.Pending, next version) error {
	at, err := pending.Wait(w.Claim.Context())
	if err != nil {
		return err
	}
	w.ledger.see(at)
	w.mu.Lock()
	defer w.mu.Unlock()
	if next.id > w.committed.id { // the caller of a later append may have been quicker
		w.committed = next
	}
	return nil
}
