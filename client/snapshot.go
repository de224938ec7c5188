package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"time"
)

const defaultSnapshotBytes = 64 << 20

// mark is the entry that completes a snapshot. The parts lie between the snapshot's position and the mark, among later
// commands. Each begins with the ID, so that the parts of an abandoned snapshot are ignored.
type mark struct {
	ID          uint64
	Entry, Term int64 // of the last command that the snapshot contains, or of a later anchor
	Parts, Size int64
	Hash        [sha256.Size]byte
}

func (m mark) encode() []byte {
	data, _ := binary.Append([]byte{kindSnapshotEnd}, binary.BigEndian, m) // it has a fixed size
	return data
}

func decodeMark(data []byte) (m mark, err error) {
	if _, err := binary.Decode(data[1:], binary.BigEndian, &m); err != nil {
		return mark{}, errors.New("is too short for the end of a snapshot")
	}
	return m, nil
}

func (m mark) partHeader() []byte { return binary.BigEndian.AppendUint64([]byte{kindSnapshot}, m.ID) }

// Snapshot takes a snapshot now, and trims the log up to it. Only the leader can; other instances get ErrNotLeader.
// You rarely need it: the leader takes snapshots by itself, as Options.SnapshotBytes says.
//
// If the log has no command yet, the other instances restore this snapshot, so they get whatever data the leader has
// started with. [Client.Import] does that without depending on which instance leads.
func (r *Replica) Snapshot(ctx context.Context) error {
	if r.machine.state.Snapshot == nil {
		return errNoSnapshots
	}
	g, err := r.leading()
	if err != nil {
		return err
	}
	// The state may simply be empty, so this must not stop the instances of release 0.5, as Import does.
	if _, err := g.importState(ctx, anchor()); err != ErrNotEmpty {
		return err
	}
	e, err := r.extent(ctx)
	if err != nil {
		return err
	}
	_, taken, err := g.snapshot(ctx, max(e.first-1, 2)) // new instances look for a snapshot only if entry 1 is trimmed
	if err != nil {
		return err
	}
	sleep(ctx, r.followerDelay-r.machine.sinceLastCommand()) // or healthy followers would have to restore the snapshot
	return g.trim(ctx, taken)
}

// trim keeps the snapshot's own entry, with which readers compare their position.
func (g *reign) trim(ctx context.Context, m mark) error {
	if m.Entry == 0 {
		return nil
	}
	return g.claim.Trim(ctx, m.Entry)
}

func (g *reign) considerSnapshot() {
	if at := g.snapshotAt.Load(); at > 0 && g.replica.machine.logged.Load() >= at {
		signal(g.snapshotDue)
	}
}

// snapshotWhenDue trims only up to the previous snapshot. So a follower that lags a little, or is restoring that
// snapshot, does not have to start again.
func (g *reign) snapshotWhenDue(ctx context.Context) {
	r := g.replica
	if r.machine.state.Snapshot == nil || r.opts.SnapshotBytes < 0 {
		return
	}
	interval := cmp.Or(r.opts.SnapshotBytes, defaultSnapshotBytes)
	last, err := r.recallSnapshot(ctx)
	for {
		next := max(interval, last.Size)
		if err != nil && ctx.Err() == nil {
			r.client.log().Warn("walle: the log is not being trimmed", "stream", string(r.stream), "error", err)
			next += r.machine.logged.Load()
		}
		for g.snapshotAt.Store(next); r.machine.logged.Load() < next || ctx.Err() != nil; {
			select {
			case <-g.snapshotDue:
			case <-ctx.Done():
				return
			}
		}
		var previous mark
		if previous, last, err = g.snapshot(ctx, 0); err == nil {
			err = g.trim(ctx, previous)
		}
	}
}

// recallSnapshot returns the last snapshot. A state that has survived a restart has not seen it, nor counted the commands
// since: if it is restarted often, it would never take the next one.
func (r *Replica) recallSnapshot(ctx context.Context) (mark, error) {
	m := r.machine
	m.mu.Lock()
	last := m.snapshot
	m.mu.Unlock()
	if last != (mark{}) || m.state.Applied.Entry == 0 {
		return last, nil
	}
	last, err := r.lastSnapshot(ctx)
	if err != nil {
		return last, err
	}
	m.mu.Lock()
	m.snapshot = cmp.Or(m.snapshot, last)
	m.mu.Unlock()
	sql := fmt.Sprintf("SELECT sum(length(data) + %d)::bigint FROM %s WHERE entry_id > %d AND %s < '\\x%x'::bytea",
		entryOverhead, r.stream.sql(), last.Entry, kindOfEntry, kindSnapshot)
	row, err := r.search(ctx, sql)
	if err == nil {
		m.logged.Store(bigint(row[0]))
	}
	return last, err
}

// anchor returns an entry that changes no state: an empty part of no snapshot. It gives a snapshot a position where no
// command does.
func anchor() []byte { return mark{}.partHeader() }

// snapshot appends a snapshot of the present state. If the last command lies before the entry least, the snapshot gets
// an anchor.
func (g *reign) snapshot(ctx context.Context, least int64) (previous, taken mark, err error) {
	if err := g.acquire(ctx, g.snapshotting); err != nil {
		return mark{}, mark{}, err
	}
	defer func() { <-g.snapshotting }()
	w := &snapshotWriter{ctx: ctx, submit: g.submit, hash: sha256.New()}
	if g.replica.machine.lastApplied().Entry < least {
		return g.writeSnapshot(w, anchor())
	}
	return g.writeSnapshot(w)
}

// writeSnapshot appends the anchors, and then a snapshot. The caller holds the lock snapshotting.
func (g *reign) writeSnapshot(w *snapshotWriter, anchors ...[]byte) (previous, taken mark, err error) {
	if len(anchors) > 0 {
		at, err := w.commit(anchors...)
		if err != nil {
			return mark{}, mark{}, err
		}
		w.mark.Entry, w.mark.Term = at.Entry, at.Term
	}
	previous, write, err := g.capture(&w.mark)
	if err != nil {
		return mark{}, mark{}, err
	}
	buffered := bufio.NewWriterSize(w, partBytes)
	if err := cmp.Or(write(buffered), buffered.Flush()); err != nil {
		return mark{}, mark{}, fmt.Errorf("write a snapshot: %w", err)
	}
	w.hash.Sum(w.mark.Hash[:0])
	_, err = w.commit(w.mark.encode())
	return previous, w.mark, err
}

// capture calls State.Snapshot between two commands, and notes that position in next, unless next has a later one.
func (g *reign) capture(next *mark) (previous mark, write func(io.Writer) error, err error) {
	m := g.replica.machine
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, err := g.replica.leading(); err != nil { // the state may be invalid or broken
		return mark{}, nil, err
	}
	if m.applied.Entry > next.Entry {
		next.Entry, next.Term = m.applied.Entry, m.applied.Term
	}
	next.ID = max(rand.Uint64(), 1) // 0 is that of anchors
	m.captured = next.ID
	if write, err = m.state.Snapshot(); err != nil {
		return mark{}, nil, fmt.Errorf("take a snapshot: %w", err)
	}
	return m.snapshot, write, nil
}

// snapshotWriter appends the parts of a snapshot. It has at most two in flight, so that commands do not queue behind it.
type snapshotWriter struct {
	ctx    context.Context
	submit func(context.Context, *series, ...[]byte) (*proposal, error)
	series series
	mark   mark
	hash   hash.Hash
	last   *proposal
}

// commit appends entries, and waits until the machine has consumed them. It returns the position of the last one.
func (w *snapshotWriter) commit(entries ...[]byte) (Position, error) {
	last, err := w.submit(w.ctx, &w.series, entries...)
	if err != nil {
		return Position{}, err
	}
	if _, err := last.wait(w.ctx); err != nil {
		return Position{}, err
	}
	return last.pending.position, nil
}

func (w *snapshotWriter) Write(p []byte) (n int, err error) {
	for data := range slices.Chunk(p, partBytes) {
		previous := w.last
		if w.last, err = w.submit(w.ctx, &w.series, append(w.mark.partHeader(), data...)); err != nil {
			return n, err
		}
		w.hash.Write(data)
		w.mark.Parts, w.mark.Size, n = w.mark.Parts+1, w.mark.Size+int64(len(data)), n+len(data)
		if previous != nil {
			if _, err := previous.wait(w.ctx); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

const kindOfEntry = "substr(data, 1, 1)"

// search runs a query that may scan the whole log before it returns its row.
func (r *Replica) search(ctx context.Context, sql string) (row [][]byte, err error) {
	limit := patience
	err = r.client.askInTurn(ctx, r.stream, func(conn *conn) error {
		conn.watch(probeAfter, limit)
		limit = min(4*limit, time.Hour)
		result, err := conn.query(sql)
		row = result.row
		return err
	})
	return row, err
}

// lastSnapshot returns the zero mark if there is none.
func (r *Replica) lastSnapshot(ctx context.Context) (mark, error) {
	const sql = "SELECT entry_id, data FROM %s WHERE %s = '\\x%x'::bytea ORDER BY entry_id DESC LIMIT 1"
	row, err := r.search(ctx, fmt.Sprintf(sql, r.stream.sql(), kindOfEntry, kindSnapshotEnd))
	if err != nil || row == nil {
		return mark{}, err
	}
	m, err := decodeMark(row[1])
	if err != nil {
		return mark{}, fmt.Errorf("%w: entry %d of stream %q %v", ErrCorrupt, bigint(row[0]), string(r.stream), err)
	}
	return m, nil
}

func (r *Replica) restore(ctx context.Context, m mark) error {
	at := Position{r.machine.fingerprint, m.Entry, m.Term}
	next, stop := iter.Pull2(r.client.entries(ctx, r.stream, at, present))
	defer stop()
	return r.machine.restore(at, &snapshotReader{stream: r.stream, next: next, mark: m, hash: sha256.New()})
}

// snapshotReader picks the parts of a snapshot from the entries that follow its position.
type snapshotReader struct {
	stream stream
	next   func() (Entry, error, bool)
	mark   mark
	hash   hash.Hash
	parts  int64
	rest   []byte // of the last part
	err    error
}

func (r *snapshotReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 && r.err == nil {
		r.rest, r.err = r.nextPart()
	}
	if r.err != nil {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func (r *snapshotReader) nextPart() ([]byte, error) {
	for header := r.mark.partHeader(); r.parts < r.mark.Parts; {
		e, err, ok := r.next()
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		if data, ok := bytes.CutPrefix(e.Data, header); ok {
			r.parts++
			r.hash.Write(data)
			return data, nil
		}
	}
	if !bytes.Equal(r.hash.Sum(nil), r.mark.Hash[:]) {
		return nil, fmt.Errorf("%w: the snapshot of entry %d of stream %q does not match its hash",
			ErrCorrupt, r.mark.Entry, string(r.stream))
	}
	return nil, io.EOF
}
