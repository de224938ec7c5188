package engine

import (
	"context"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication/node"
)

// Lender grants memory to the reads of clients. The node's own reads have no Lender, and never wait for memory.
type Lender interface {
	// NewLoans returns two empty loans for a scan. The first is for large entries, and the second for reading ahead
	// beyond the smallest page.
	NewLoans() (large, ahead Loan)
}

// Loan is memory that a scan may fill. One goroutine at a time calls it.
type Loan interface {
	// Try raises the loan to the given number of bytes, and reports whether that was possible without waiting.
	Try(bytes int64) bool
	// Await raises the loan. If ctx ends first, the next call goes on with the same wait.
	Await(ctx context.Context, bytes int64) error
	// Repay gives the memory back, or cancels the wait for it.
	Repay()
}

const (
	// EntryCost is how much memory each byte of a large entry may need on its way to a client: one byte in the page, and
	// two hexadecimal digits in the row.
	EntryCost = 3
	// remoteBytes is how much of a member's scan may wait in the connection.
	remoteBytes = 1 << 20
	// fewRemoteEntries is the smallest number of entries that a scan requests from a member.
	fewRemoteEntries = 16
)

// LendToPeers sets the lender for the scans that this node serves for others.
func (e *Engine) LendToPeers(l Lender) { e.peerLender.Store(&l) }

// admission accounts for the memory of one scan. It belongs to the goroutine that fills the page.
//
// The size of an entry is not known until the store has found it, and no iterator may stay open during a wait. So a
// large entry that has to wait is sought twice:
//
//	seek ── Admits? no ── close ── await ── seek ── Admits? yes ── read
type admission struct {
	lender       Lender // nil admits everything
	large, ahead Loan   // nil until one is needed: most scans are short
	wanted       int64  // the memory that the refused entry needs; 0 if none was refused
	filled       bool   // the page has a large entry
}

func (a *admission) open() {
	if a.large == nil {
		a.large, a.ahead = a.lender.NewLoans()
	}
}

// Admits implements node.Gate.
func (a *admission) Admits(bytes int) bool {
	if a.lender == nil {
		return true
	}
	a.open()
	if cost := EntryCost * int64(bytes); !a.large.Try(cost) {
		a.wanted = cost
		return false
	}
	a.filled = true
	return true
}

// admitsAhead reports whether the scan may hold the given number of bytes of entries that its reader has not reached
// yet.
func (a *admission) admitsAhead(bytes int) bool {
	if a.lender == nil {
		return true
	}
	a.open()
	return a.ahead.Try(int64(bytes))
}

func (a *admission) repay() {
	if a.large != nil {
		a.large.Repay()
		a.ahead.Repay()
	}
	a.wanted, a.filled = 0, false
}

// isReceiving reports whether another goroutine has the page and the admission: see page.receive.
func (s *scanner) isReceiving() bool { return s.remote != nil && s.remote.filled != nil }

// isRefused reports whether the next entry has to wait for memory.
func (s *scanner) isRefused() bool { return !s.isReceiving() && s.memory.wanted > 0 }

// dropConsumed frees the page that the reader has finished, if it had a large entry, or if the scan is going to wait.
func (s *scanner) dropConsumed() {
	switch a := &s.memory; {
	case a.lender == nil || s.isReceiving():
	case s.cursor() > s.commit:
		if a.large != nil {
			_ = s.closeRemote() // the member has sent all its entries, and the scan still holds a buffer
		}
		s.shelvePage()
		a.repay()
	case a.filled:
		s.shelvePage()
		a.large.Repay()
		a.filled = false
	}
}

func (s *scanner) shelvePage() {
	s.entry = nil
	s.page.shelve()
}

// awaitMemory waits for the memory that a refused entry needs. The scan gives back all its other memory first.
func (s *scanner) awaitMemory(ctx context.Context) error {
	a := &s.memory
	if !s.isRefused() {
		return nil
	}
	_ = s.closeRemote() // the refusal has ended it
	s.dropConsumed()
	s.shelvePage()
	a.ahead.Repay()
	progress.Report(ctx) // a follower must not be told that the stream is idle
	if err := a.large.Await(ctx, a.wanted); ctx.Err() != nil {
		return s.engine.ended(ctx, "read", s.req.Stream)
	} else if err != nil {
		return &Error{Op: "read", Stream: s.req.Stream, Kind: KindBusy, Err: err}
	}
	a.wanted = 0
	return nil
}

// admitRemote shortens a run to about one page, unless there is enough memory for everything that the member would
// send ahead.
func (s *scanner) admitRemote(run node.ScanRequest) node.ScanRequest {
	run.Gate = &s.memory
	few := max(fewRemoteEntries, len(s.page.Entries))
	if int(run.To-run.From) < few || s.memory.admitsAhead(remoteBytes+2*s.page.limit) {
		return run
	}
	return shorten(run, few)
}

// smallOnly is a node.Gate that leaves large entries to a scanner.
type smallOnly struct{}

func (smallOnly) Admits(int) bool { return false }
