package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/walle-log/walle/engine/store"
	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

// Read opens a scan. A node without a replica reads from a member.
func (e *Engine) Read(ctx context.Context, req ReadRequest) (Scanner, error) {
	if req.Follow && req.Descending {
		return nil, &Error{Op: "read", Stream: req.Stream, Kind: KindInvalid, Detail: "A descending read cannot follow."}
	}
	bounds, err := req.Open(ctx, e)
	if err != nil {
		return nil, err
	}
	s := e.newScanner(req, bounds)
	if req.From != 0 && req.From < bounds.First && s.low <= s.high {
		return nil, trimmed("read", req.Stream, bounds.First)
	}
	return s, nil
}

// Open returns the bounds for a new read. If the read starts at the stream's first entry and has no pin yet, Open
// gives it one.
func (r *ReadRequest) Open(ctx context.Context, e *Engine) (_ Bounds, err error) {
	if r.Pin == nil && r.From != 0 {
		return e.Readable(ctx, *r)
	}
	if r.Pin == nil {
		r.Pin, err = e.Pins.Take(ctx, *r)
	}
	return r.Pin.Bounds, err
}

// Readable returns the bounds within which req may read.
func (e *Engine) Readable(ctx context.Context, req ReadRequest) (Bounds, error) {
	if !req.Local {
		return e.Bounds(ctx, req.Stream, req.Config)
	}
	p, _, ok := e.localCopy(req)
	switch {
	case req.Aside && (!ok || req.Follow):
		return Bounds{}, &Error{Op: "read", Stream: req.Stream, Kind: KindInvalid,
			Detail: "This node has no copy of the stream that is set aside, or the read would follow one.",
			Hint:   "walle.replicas shows the nodes with such copies. They never get new entries."}
	case !ok:
		return Bounds{}, &Error{Op: "read", Stream: req.Stream, Kind: KindNotHere}
	}
	return Bounds{First: p.First(), Commit: p.Flush()}, nil
}

// Lacks returns the first of the entries From..To of a Local read that this node does not have;
// ok is false if it has all of them.
func (e *Engine) Lacks(req ReadRequest) (first replication.EntryID, ok bool) {
	from, to := req.From, req.To
	p, _, hosted := e.localCopy(req)
	if !hosted {
		return from, true
	}
	run := node.ScanRequest{From: from, To: to}.WithoutGaps(p.Gaps())
	if run.From > run.To {
		return from, true
	}
	return run.To + 1, run.To < to
}

// newScanner returns a scanner over the entries of req that lie within bounds.
func (e *Engine) newScanner(req ReadRequest, bounds Bounds) *scanner {
	s := &scanner{engine: e, req: req, low: max(req.From, 1), high: req.To, here: req.Local}
	if req.From == 0 {
		s.low = bounds.First
	}
	if s.high == 0 {
		s.high = math.MaxInt64
	}
	s.commit, s.page.limit, s.page.few = bounds.Commit, maxFollowPageBytes, req.Few
	if !req.Follow {
		s.high, s.page.limit = min(s.high, bounds.Commit), maxPageBytes
	}
	s.memory.lender, s.page.memory = req.Memory, &s.memory
	return s
}

// listMembers makes the scanner ask the nodes of the stream's newest configuration.
func (s *scanner) listMembers() {
	config := s.engine.newest(s.req.Stream, s.req.Config)
	s.members, s.listed = s.engine.readFrom(s.req.Stream, config), config.Number
}

// needMembers lists the members at their first use. Most scans ask none.
func (s *scanner) needMembers() {
	if s.members == nil {
		s.listMembers()
	}
}

// scanner returns the entries low..high, and moves one of the two ends as it goes. It reads entries a page at a time.
// A page comes from the local store if this node has the entries, and otherwise from a scan of another member. If the
// local replica has gaps, the scanner alternates between the two. Evicted entries come from the archive
// (read_archive.go).
type scanner struct {
	engine    *Engine
	req       ReadRequest
	low       replication.EntryID // low..high are the entries still to be returned
	high      replication.EntryID
	commit    replication.EntryID // the highest entry known to be committed
	begun     bool                // an entry has been returned
	page      page
	loaded    atomic.Int64 // bytes read from the local store, including those that its Parts read
	memory    admission
	idle      idleWait
	throttle  node.Throttle
	remote    *memberScan              // an open scan of members[0], or nil
	members   []replication.NodeID     // the other members; the first is tried next
	listed    replication.ConfigNumber // the configuration that members was taken from
	waited    time.Duration            // time spent waiting for the next page from members[0] in interrupted calls
	receiving atomic.Bool              // bytes of that page have arrived
	// detour is the end of a run of entries that the scanner reads from another member, because an entry was missing
	// or damaged here. It is 0 if there is no such run.
	detour replication.EntryID
	// evicted is the entry below which the scan reads from the archive.
	evicted  replication.EntryID
	archived ArchiveScan  // nil unless the scan is reading from the archive
	pending  *pendingRead // nil unless a read from the archive was interrupted
	pinned
	// The field here is true if other members must not be asked: the scan serves another member, or the request is
	// Local.
	here  bool
	entry *replication.Entry
	err   error
}

func (s *scanner) Entry() *replication.Entry { return s.entry }
func (s *scanner) Err() error                { return s.err }

func (s *scanner) Close() error {
	s.low, s.high, s.page = 1, 0, page{}
	s.closeArchived()
	defer s.memory.repay()
	return s.closeRemote()
}

func (s *scanner) closeRemote() error {
	if s.remote == nil {
		return nil
	}
	err := s.remote.Close()
	s.remote = nil
	return err
}

func (s *scanner) Next(ctx context.Context) bool {
	if s.err != nil && KindOf(s.err) != KindCancelled {
		return false
	}
	s.err = nil
	if s.low > s.high {
		return false
	}
	entry, err := s.next(ctx)
	if err != nil {
		s.err = s.engine.failure("read", s.req.Stream, err)
		return false
	}
	s.entry = entry
	s.pass(1)
	return true
}

// Ahead implements Scanner. A page holds only entries that follow the cursor, up to the
// end of the scan.
func (s *scanner) Ahead() []replication.Entry {
	rest := s.page.rest()
	s.pass(len(rest))
	return rest
}

func (s *scanner) Commit() replication.EntryID { return s.commit }

// pass moves the cursor over n entries.
func (s *scanner) pass(n int) {
	s.begun = true
	if s.req.Descending {
		s.high -= replication.EntryID(n)
	} else {
		s.low += replication.EntryID(n)
	}
}

// cursor is the id of the next entry.
func (s *scanner) cursor() replication.EntryID {
	if s.req.Descending {
		return s.high
	}
	return s.low
}

// nextReplicated fills the page from a replica, and returns the entry at the cursor.
func (s *scanner) nextReplicated(ctx context.Context) (*replication.Entry, error) {
	switch s.page.bytes {
	case firstPageBytes: // a short read has no second page, and needs no clock
		s.throttle.Since = s.engine.cfg.Clock.Now()
	case maxPageBytes:
		s.throttle.Wait(ctx, s.engine.cfg.Clock, s.engine.node.WritePressure(), s.engine.node.Headroom(maxPageBytes))
	}
	for {
		if ctx.Err() != nil || s.engine.closing.Err() != nil {
			return nil, s.engine.ended(ctx, "read", s.req.Stream)
		}
		if err := s.await(ctx); err != nil {
			return nil, err
		}
		if err := s.awaitMemory(ctx); err != nil {
			return nil, err
		}
		here, err := s.localRun()
		if err != nil {
			return nil, err
		}
		if here.From > here.To {
			e, err := s.nextRemote(ctx)
			if err == node.ErrNotAdmitted {
				continue
			}
			if err == nil || s.here || !s.engine.hasMoved(ctx, s.req.Stream, s.listed, KindOf(err) == KindNoStream) {
				return e, err
			}
			s.listMembers()
			continue
		}
		if err := s.closeRemote(); err != nil {
			return nil, err
		}
		if s.pickFirstPage(here) {
			return s.page.pop(s.cursor()), nil
		}
		here.Uncached = s.bypassesCache()
		if err := s.page.load(s.engine.cfg.Storage, here); errors.Is(err, node.ErrNotAdmitted) {
			continue
		} else if err != nil || s.page.empty() {
			if err := s.missing(here.Stream, err); err != nil {
				return nil, err
			}
			continue
		}
		s.loaded.Add(int64(s.page.DataSize()))
		return s.page.pop(s.cursor()), nil
	}
}

// bypassesCache reports whether the next entries should stay out of the block cache. Once a scan has read enough to
// fill the cache, more entries would only evict the scan's own beginning, and a repeated scan would find nothing there.
// Followers always use the cache, since they share the newest blocks. Any goroutine may call bypassesCache.
func (s *scanner) bypassesCache() bool {
	limit := int64(s.engine.cfg.CachedScanBytes)
	return s.req.Once || (limit > 0 && !s.req.Follow && s.loaded.Load() >= limit)
}

// await returns once the entry at the cursor is committed.
func (s *scanner) await(ctx context.Context) error {
	if s.cursor() <= s.commit {
		return nil
	}
	turn.Of(ctx).Rest()
	if s.req.Local {
		return s.awaitLocal(ctx)
	}
	commit, err := s.engine.WaitCommit(ctx, s.req.Stream, s.req.Config, s.cursor()-1)
	if err != nil {
		if ctx.Err() != nil && s.idle.interrupted(time.Now()) {
			s.askInBackground()
		}
		return err
	}
	s.commit, s.idle = commit, idleWait{}
	return nil
}

// awaitLocal returns once the entry at the cursor is on this node's disk.
func (s *scanner) awaitLocal(ctx context.Context) error {
	p, ok := s.engine.node.Progress(s.req.Stream)
	if !ok {
		return noStream("read", s.req.Stream)
	}
	for {
		changed := p.Changed()
		if s.commit = p.Flush(); s.cursor() <= s.commit {
			return nil
		}
		if p.Gone() {
			return noStream("read", s.req.Stream)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return s.engine.ended(ctx, "read", s.req.Stream)
		}
	}
}

// localRun returns the longest run of entries, starting at the cursor, that this node's replica should hold. The run
// is empty if the replica does not hold the entry at the cursor.
func (s *scanner) localRun() (node.ScanRequest, error) {
	run := node.ScanRequest{Stream: s.req.Stream, From: s.low, To: min(s.high, s.commit), Descending: s.req.Descending, NoData: s.req.NoData}
	if s.detouring() {
		return emptyRun(run), nil
	}
	p, key, ok := s.engine.localCopy(s.req)
	if !ok || p.Gone() {
		return emptyRun(run), nil
	}
	run.Stream = key
	return s.runOn(p, run)
}

// replicaProgress is a node.Progress. Its values may change between any two calls.
type replicaProgress interface {
	First() replication.EntryID
	Intact() replication.EntryID
	Commit() replication.EntryID
	Flush() replication.EntryID
	Gaps() []replication.Gap
}

// runOn cuts run to the entries that a replica holds.
func (s *scanner) runOn(p replicaProgress, run node.ScanRequest) (node.ScanRequest, error) {
	// Read the commit before the gaps. A committed entry that was in a gap at that moment is then either still in a
	// gap, or has been filled.
	commit := p.Commit()
	if s.req.Local {
		commit = p.Flush()
	}
	first := p.First() // read it only once, since a trim may move it beyond the cursor
	if s.isHidden() {
		first = max(p.Intact(), s.erasedBelow)
	}
	switch {
	case s.cursor() >= first:
	case s.isHidden():
		return emptyRun(run), nil
	default:
		return run, trimmed("read", s.req.Stream, first)
	}
	if s.req.Descending && s.cursor() > commit {
		return emptyRun(run), nil
	}
	run.To = min(run.To, commit)
	run.From = max(run.From, first)
	return run.WithoutGaps(p.Gaps()), nil
}

// detouring reports whether the cursor is in the run that is read from a member.
func (s *scanner) detouring() bool {
	if s.detour == 0 {
		return false
	}
	if in := s.req.Descending && s.cursor() >= s.detour || !s.req.Descending && s.cursor() <= s.detour; in {
		return true
	}
	s.detour = 0
	return false
}

func emptyRun(run node.ScanRequest) node.ScanRequest {
	run.From, run.To = 1, 0
	return run
}

// detourLength is how many entries are read from a member after one turned out to be
// damaged here. Then the local replica is tried again.
const detourLength = 256

// missing handles an entry at the cursor that this replica should have, but that is absent or cannot be read. The
// parameter cause is the error of that read. It returns nil if the scan can go on with another member.
func (s *scanner) missing(key replication.StreamID, cause error) error {
	if s.isHidden() {
		s.erasedBelow = s.hiddenBelow
		return nil
	}
	loaded, ok, err := s.engine.cfg.Storage.Load(key)
	switch {
	case errors.Is(err, node.ErrDamaged): // the log's end or state is damaged too; the other members know of any trim
	case err != nil:
		return err
	case !ok: // the replica has left this node, and the other members know whether the stream was dropped
		return nil
	case s.cursor() < loaded.State.First: // trimmed, but the progress does not show it yet
		return trimmed("read", s.req.Stream, loaded.State.First)
	}
	if cause == nil {
		cause = &store.MissingError{Stream: s.req.Stream, Entry: s.cursor()}
	}
	if errors.Is(cause, node.ErrDamaged) && !s.req.Local {
		// A Local read may have hit an uncommitted entry that a new writer is replacing.
		s.engine.node.Damaged(s.req.Stream, s.cursor(), s.cursor())
	}
	s.needMembers()
	if s.here || len(s.members) == 0 {
		e := s.engine.failure("read", s.req.Stream, cause)
		if e.Kind == KindInternal {
			e.Kind = KindIO
		}
		e.Entry = s.cursor()
		return e
	}
	s.engine.cfg.Logger.Warn("an entry cannot be read here, reading it from another member",
		"stream", s.req.Stream, "entry", s.cursor(), "error", cause)
	if s.req.Descending {
		s.detour = s.cursor() - min(s.cursor()-1, detourLength)
	} else {
		s.detour = s.cursor() + detourLength
	}
	return nil
}

// nextRemote returns the entry at the cursor from a member. It tries each member once.
func (s *scanner) nextRemote(ctx context.Context) (*replication.Entry, error) {
	if s.here {
		kind := KindNoQuorum
		if s.req.Local {
			kind = KindNotHere
		}
		return nil, &Error{Op: "read", Stream: s.req.Stream, Kind: kind, Entry: s.cursor(),
			Err: errors.New("the entry is not on this member")}
	}
	turn.Of(ctx).Pause()
	s.needMembers()
	s.returnToNearest()
	if s.engine.responders.hasFallback(s.members) {
		if e := s.fromFirst(ctx); e != nil {
			return e, nil
		}
		if ctx.Err() != nil {
			return nil, s.engine.ended(ctx, "read", s.req.Stream)
		}
	}
	var worst *Error
	for range s.members {
		if s.isRefused() {
			break
		}
		e, err := s.fromMember(ctx)
		if err == nil {
			return e, nil
		}
		if ctx.Err() != nil || s.engine.closing.Err() != nil {
			return nil, s.engine.ended(ctx, "read", s.req.Stream)
		}
		if s.isRefused() {
			break
		}
		if cerr := s.closeRemote(); cerr != nil {
			err = errors.Join(err, cerr)
		}
		if f := s.engine.failure("read", s.req.Stream, FromPeer(err)); worst == nil || informative(f.Kind) > informative(worst.Kind) {
			worst = f
		}
		if worst.Kind == KindTrimmed && !s.isHidden() { // no other member can say more, and one may be down
			break
		}
		s.members = append(s.members[1:], s.members[0])
	}
	if s.isRefused() {
		return nil, node.ErrNotAdmitted
	}
	if worst == nil {
		return nil, s.nowhere()
	}
	switch {
	case informative(worst.Kind) == 0:
		worst.Kind, worst.Entry = KindNoQuorum, s.cursor()
	case worst.Kind == KindNoStream:
		// The node that was asked has no replica. Unless the stream was dropped, this means that the other members
		// lack the entry.
		worst.Entry = s.cursor()
	}
	return nil, worst
}

// nowhere returns the error for an entry that is not here when there are no other members.
func (s *scanner) nowhere() *Error {
	if _, ok := s.engine.node.Progress(s.req.Stream); !ok {
		return s.engine.absent("read", s.req.Stream)
	}
	return &Error{Op: "read", Stream: s.req.Stream, Kind: KindCorrupt, Entry: s.cursor(),
		Err: errors.New("it was damaged, or lost with other replicas before a recovery, and there is no other replica")}
}

// informative ranks kinds by how much they say about the entry, rather than about the member
// that was asked.
func informative(k Kind) int {
	switch k {
	case KindTrimmed:
		return 3
	case KindCorrupt:
		return 2
	case KindNoStream:
		return 1
	}
	return 0
}

// fromMember returns the entry at the cursor from members[0]. If a scan ends early, it
// opens a new one to learn the reason.
func (s *scanner) fromMember(ctx context.Context) (*replication.Entry, error) {
	defer s.engine.responders.expect(s.members[0], 0).Stop()
	run := s.remoteRun()
	for fresh := false; ; {
		if s.remote == nil {
			r, err := s.engine.scanMember(ctx, s.members[0], s.admitRemote(run))
			if err != nil {
				return nil, err
			}
			s.remote, fresh = r, true
		}
		if err := s.page.receive(ctx, s.remote, run); err != nil {
			return nil, err
		}
		if e := s.page.pop(s.cursor()); e != nil {
			return e, nil
		}
		if fresh {
			return nil, &Error{Op: "read", Stream: s.req.Stream, Kind: KindNoQuorum, Entry: s.cursor(),
				Err: fmt.Errorf("node %v does not have entry %d", s.members[0], s.cursor())}
		}
		if err := s.closeRemote(); err != nil {
			return nil, err
		}
	}
}

// remoteRun returns the entries to request from a member.
func (s *scanner) remoteRun() node.ScanRequest {
	run := node.ScanRequest{Stream: s.req.Stream, From: s.low, To: min(s.high, s.commit), Descending: s.req.Descending, NoData: s.req.NoData}
	run.Hidden = s.isHidden()
	switch {
	case s.detour == 0:
	case run.Descending:
		run.From = max(run.From, s.detour)
	default:
		run.To = min(run.To, s.detour)
	}
	return run
}
