package client

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

// link is a claim's pipeline to one node. One goroutine, the sender, sends appends and renewals. Another, the
// receiver, matches the answers to those requests.
//
// Every entry is sent with its id, so the log cannot get a gap or a reordering. For example, if the append of
// entry 7 fails while 8 and 9 are in flight, the node refuses 8 and 9 too. A link ends with its connection, and
// the claim then moves and starts a new link.
type link struct {
	*Claim
	conn   *conn
	window *windowShare

	requests []request // sent and not answered, oldest first; guarded by Claim.mu
	next     int64     // id of the next entry to send; guarded by Claim.mu
	renewDue atomic.Bool
	worked   bool // an append has got its outcome, or the lease was renewed; the receiver owns it

	// These functions stop the renewals on a siding (see siding). They are guarded by Claim.mu.
	endTransfer func() // nil unless a request is unanswered
	endRenewal  func() // nil unless a RENEW is unanswered

	prepared map[insert]string // names of the statements; the sender owns it
	params   [][]byte          // scratch space of the sender
}

// request is a group of appends, a RENEW or a RELEASE.
type request struct {
	appends []*Pending
	first   int64 // id of their first entry
	doomed  bool  // it follows a request that was refused for lack of space, and its appends have already been failed
	cost    int64
	release bool
	asked   time.Duration // a time just before it was sent, by now()
}

// Appends that are waiting together are sent as one group, up to this cost. The node then handles one transaction and
// returns one term and one time for all of them.
const sharedGroupCost = 128 << 10

// nextGroup returns how many appends go into the next group. A row is sent alone, because the node may refuse its
// values. An append that frees space is sent alone too, or the other appends would use up the allowance that the
// node grants it.
func nextGroup(appends []*Pending) int {
	cost := int64(0)
	for i, p := range appends {
		cost += p.cost
		if cost > sharedGroupCost || p.columns != nil || p.freesSpace() {
			return max(i, 1)
		}
	}
	return len(appends)
}

// claimProbeAfter is short, because appends stall until the claim has left a frozen node.
const claimProbeAfter = 75 * time.Millisecond

func newLink(c *Claim, conn *conn) *link {
	conn.expect(false)
	c.watch(conn, 1)
	share := &windowShare{window: newWindow(maxBacklog), wake: c.wake}
	if route := c.candidate.route; route != nil {
		share.window = route.pool.window
	}
	return &link{Claim: c, conn: conn, next: c.Tail() + 1, window: share, prepared: make(map[insert]string)}
}

// renewEvery is a tenth of the lease, as in the guide's plain loop. It is computed from the last renewal, which is
// usually valid for three quarters of the lease.
func (c *Claim) renewEvery() time.Duration { return time.Duration(c.period.Load()) * 2 / 15 }

// renewAfter is the time until the link's next renewal. The claims of a shared session renew at the same moments,
// so that one round trip to the members serves all of them.
func (l *link) renewAfter() time.Duration {
	if !l.conn.isShared() {
		return l.renewEvery()
	}
	beat := l.candidate.route.pool.beat(l.Lease())
	return min(beat-now()%beat, 3*l.renewEvery())
}

// lateAfter is how long an answer may take before it shrinks the window. For partitions it is at least the time of
// the quickest CLAIM, which reflects the distance to the members. Otherwise a short lease between regions would
// shrink the window that all partitions share to its minimum.
func (l *link) lateAfter() time.Duration {
	if route := l.candidate.route; route != nil {
		return max(l.renewEvery(), time.Duration(route.pool.claimTime.Load()))
	}
	return l.renewEvery()
}

// watch sets the timeouts of conn. The expected answer takes longer than a renewal by the factor in the parameter
// times.
func (c *Claim) watch(conn *conn, times time.Duration) {
	probeAfter := claimProbeAfter
	if route := c.candidate.route; route != nil {
		probeAfter = route.pool.probeAfter()
	}
	late := max(time.Duration(c.period.Load())/3, 2*claimProbeAfter)
	conn.watchWithin(times*probeAfter, times*patience, times*late)
	if seat, shared := conn.socket.(*seat); shared {
		seat.claim.Store(c)
	} else {
		conn.scout = &scout{
			client: conn.client, service: c.candidate.opts.Service, lease: c.Lease(), deadline: c.moveBy, noteStep: c.candidate.noteStep,
		}
	}
}

// moveBy returns the time by which a move must be complete, on the clock of now().
func (c *Claim) moveBy() time.Duration { return c.leaseEnd() - time.Duration(c.grace.Load()) }

// serve returns when the connection is no longer usable. If the error is temporary, the claim can move.
func (l *link) serve() error {
	ctx, cancel := context.WithCancel(l.life)
	context.AfterFunc(ctx, l.conn.close)
	var sender sync.WaitGroup
	sender.Go(func() { l.sendAll(ctx) })
	err := l.receiveAll()
	cancel()
	sender.Wait()
	l.window.close()
	callOnce(&l.endTransfer)
	callOnce(&l.endRenewal)

	var unanswered []*Pending
	for _, r := range l.requests {
		if !r.doomed {
			unanswered = append(unanswered, r.appends...)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if isTemporary(err) {
		l.inDoubt = unanswered
	} else { // these followed a request that the node has refused, so they were not appended
		l.unsent = append(unanswered, l.unsent...)
	}
	return interruptedIf(l.worked, err)
}

// callOnce calls a function unless it is nil, and then sets it to nil.
func callOnce(f *func()) {
	if *f != nil {
		(*f)()
		*f = nil
	}
}

func (l *link) sendAll(ctx context.Context) {
	age := time.Duration(l.period.Load()) - (l.leaseEnd() - now()) // a slow move has used up some of its lease
	renew := time.NewTimer(min(l.renewAfter(), l.renewEvery()-age))
	defer renew.Stop()
	for {
		batch := l.nextBatch()
		for _, r := range batch {
			l.send(r)
		}
		// After a failed write the receiver fails too, but it first gets the answers that have arrived.
		if l.conn.wire.Flush() != nil || len(batch) > 0 && batch[len(batch)-1].release {
			return
		}
		select {
		case <-l.wake:
		case <-renew.C:
			l.renewDue.Store(true)
			renew.Reset(l.renewAfter())
		case <-ctx.Done():
			return
		}
	}
}

// nextBatch turns the appends, renewal and release that are due into requests. It adds them to l.requests, and
// returns them.
func (l *link) nextBatch() []request {
	l.mu.Lock()
	defer l.mu.Unlock()
	// After a pause of this process, a request would revive the expired lease, and keep the standbys waiting for it.
	if l.life.Err() != nil || now() >= l.leaseEnd() {
		return nil
	}
	before, asked := len(l.requests), now()
	if l.endRenewal == nil && l.renewDue.Swap(false) {
		l.requests = append(l.requests, request{asked: asked})
		l.endRenewal = l.renewOnSiding(l.conn.host, maxHoldUp, func() {})
	}
	for len(l.unsent) > 0 {
		r := request{appends: l.unsent[:nextGroup(l.unsent)], first: l.next, asked: asked}
		next := l.next
		for _, p := range r.appends {
			next, r.cost = next+int64(p.entries()), r.cost+p.cost
		}
		if !l.window.take(r.cost) {
			break
		}
		l.requests, l.unsent, l.next = append(l.requests, r), l.unsent[len(r.appends):], next
	}
	if len(l.unsent) == 0 {
		l.unsent = nil // frees the array
	}
	if l.ctx.Err() != nil && l.unsent == nil {
		l.requests = append(l.requests, request{release: true})
	}
	l.expectLocked()
	return slices.Clone(l.requests[before:])
}

// expectLocked begins the wait for the answer to the oldest request, unless that wait has already begun.
func (l *link) expectLocked() {
	l.conn.expect(len(l.requests) > 0)
	if len(l.requests) > 0 && l.endTransfer == nil {
		l.endTransfer = l.passTransfer(l.conn, l.requests[0].cost)
	}
}

func (l *link) send(r request) {
	switch {
	case r.release:
		l.conn.send("RELEASE STREAM " + l.stream.sql())
	case r.appends == nil:
		l.conn.send("RENEW STREAM " + l.stream.sql())
	case r.appends[0].columns != nil:
		l.sendRow(r.first, r.appends[0])
	default:
		l.sendEntries(r.first, r.appends)
	}
}

func (l *link) sendRow(id int64, p *Pending) {
	l.params = append(append(l.params[:0], fmt.Append(nil, id)), p.values...)
	l.execute(l.prepare(p.columns, true), nil)
	l.conn.wire.SendSync(&pgproto3.Sync{})
}

// markFreesSpace marks the rest of a transaction as freeing space. It must return no row, because a row would be
// mistaken for the answer to the append.
const markFreesSpace = "SELECT 1 WHERE set_config('walle_client.frees_space', 'on', true) = 'off'"

func (l *link) sendEntries(id int64, appends []*Pending) {
	plain, returning := l.prepare(nil, false), l.prepare(nil, true)
	if appends[0].freesSpace() {
		l.conn.wire.SendParse(&pgproto3.Parse{Query: markFreesSpace})
		l.params = l.params[:0]
		l.execute("", nil)
	}
	encodedID := make([]byte, 8)
	for i, p := range appends {
		for j, data := range p.values {
			statement := plain
			if i == len(appends)-1 && j == len(p.values)-1 {
				statement = returning
			}
			binary.BigEndian.PutUint64(encodedID, uint64(id))
			l.params, id = append(l.params[:0], encodedID, data), id+1
			l.execute(statement, binaryFormat)
		}
	}
	l.conn.wire.SendSync(&pgproto3.Sync{})
}

func (l *link) execute(statement string, formats []int16) {
	l.conn.wire.SendBind(&pgproto3.Bind{
		PreparedStatement: statement, Parameters: l.params, ParameterFormatCodes: formats, ResultFormatCodes: binaryFormat,
	})
	l.conn.wire.SendExecute(&pgproto3.Execute{})
}

// insert is a kind of INSERT statement.
type insert struct {
	columns   string
	types     string // a prepared statement keeps its parameter types even after a column is widened
	returning bool
}

// prepare returns the name of the statement that inserts into these columns, or into data if there are none.
func (l *link) prepare(columns []pgconn.FieldDescription, returning bool) string {
	kind, oids := insert{columns: "data", returning: returning}, []uint32{pgtype.Int8OID, pgtype.ByteaOID}
	if columns != nil {
		var types []byte
		for _, c := range columns {
			types = binary.BigEndian.AppendUint32(types, c.DataTypeOID)
		}
		kind.columns, kind.types, oids = columnList(columns), string(types), nil
	}
	if name, ok := l.prepared[kind]; ok {
		return name
	}
	var sql strings.Builder
	fmt.Fprintf(&sql, "INSERT INTO %s (entry_id, %s) VALUES ($1", l.stream.sql(), kind.columns)
	for i := range max(len(columns), 1) {
		fmt.Fprintf(&sql, ", $%d", i+2)
	}
	sql.WriteString(")")
	if returning {
		sql.WriteString(" RETURNING term, appended_at")
	}
	name := fmt.Sprint(l.conn.prefix, "insert", len(l.prepared))
	l.prepared[kind] = name
	l.conn.wire.SendParse(&pgproto3.Parse{Name: name, Query: sql.String(), ParameterOIDs: slices.Clone(oids)})
	return name
}

// answer is what the node has said about a request.
type answer struct {
	term     int64
	appended time.Time // the appended_at of all entries of the group
	valid    time.Duration
	err      error
}

func (l *link) receiveAll() error {
	var a answer
	for {
		msg, err := l.conn.receive()
		if isTemporary(err) {
			return err
		}
		if err != nil {
			a.err = err
		}
		switch msg := msg.(type) {
		case *pgproto3.DataRow:
			if len(msg.Values) == 2 {
				a.term, a.appended = bigint(msg.Values[0]), timestamp(msg.Values[1])
			} else {
				a.term, a.valid = bigint(msg.Values[termColumn]), milliseconds(msg.Values[validColumn])
			}
		case *pgproto3.NoticeResponse:
			// The claim may be lost. Send a RENEW to find out: its answer comes after the outcomes of all earlier
			// appends.
			l.renewDue.Store(true)
			l.wakeSender()
		case *pgproto3.ReadyForQuery:
			if err := l.answered(a); err != nil {
				return err
			}
			a = answer{}
		}
	}
}

// answered handles the answer to the oldest request. An error ends the link.
func (l *link) answered(a answer) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.requests) == 0 {
		return temporaryError{errors.New("the node has sent an answer without a request")}
	}
	r := l.requests[0]
	l.requests[0], l.requests = request{}, l.requests[1:]
	callOnce(&l.endTransfer)
	l.expectLocked()
	l.window.answered(r.cost, now()-r.asked > l.lateAfter())
	if len(l.unsent) > 0 || l.renewDue.Load() {
		l.wakeSender()
	}
	l.worked = l.worked || a.err == nil || r.appends != nil
	l.lastTerm = max(l.lastTerm, a.term)
	switch {
	case r.doomed:
	case hasCode(a.err, codeDiskFull) && r.appends != nil && r.appends[0].series != nil:
		l.refuseAllLocked(r, a.err)
	case a.err != nil:
		return l.refusedLocked(r, a.err)
	case r.appends != nil:
		for _, p := range r.appends {
			l.commit(p, a.term, a.appended)
		}
	case r.release:
		return errReleased
	default:
		callOnce(&l.endRenewal)
		l.candidate.noteStep(now() - r.asked)
		l.renewed(renewal{r.asked, a.valid})
	}
	return nil
}

// refuseAllLocked fails the appends of a request that was refused for lack of space, and all appends behind it.
// The appends that were already sent have ids beyond a gap. So the node refuses them too, before it sees the next
// new append, which fills the gap.
func (l *link) refuseAllLocked(refused request, err error) {
	failed := slices.Clone(refused.appends)
	for i := range l.requests {
		if r := &l.requests[i]; r.appends != nil {
			failed, r.doomed = append(failed, r.appends...), true
		}
	}
	for _, p := range append(failed, l.unsent...) {
		p.series.refusal = err
		l.settle(p, Position{}, err)
	}
	l.unsent, l.next = nil, refused.first
	l.window.leaveLine()
}

// refusedLocked handles an error that another node would give too.
func (l *link) refusedLocked(r request, err error) error {
	var fatal error
	switch {
	case r.appends == nil && hasCode(err, codeFenced, codeNotClaimed, codeNoStream, codeDenied):
		return err
	case r.appends == nil: // the appends behind it may succeed
		return temporaryError{err}
	case hasCode(err, codeFenced, codeNotClaimed, codeNoStream, codeDenied):
		fatal, err = err, l.ended(err)
	case slices.ContainsFunc(r.appends, func(p *Pending) bool { return p.ordered }):
		fatal = fmt.Errorf("an append has failed: %v", err)
	}
	if fatal != nil {
		l.cancel(l.ended(fatal)) // end the claim before the callers see the error
	}
	for _, p := range r.appends {
		l.settle(p, Position{}, err)
	}
	switch {
	case fatal != nil:
		return fatal
	case len(l.requests) > 0 || strings.HasPrefix(sqlState(err), "42"):
		return temporaryError{err} // later appends have the wrong ids, or a statement was not prepared: start afresh
	}
	l.next = r.first
	return nil
}
