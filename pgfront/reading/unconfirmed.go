package reading

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// unconfirmedScan is the scan of a tail that has begun without a majority. Its node has checked the name and the role in a
// catalog that may be old. So the scan repeats both checks before it returns an entry that has arrived since. Otherwise:
//
//  1. Node B is cut off. A REVOKE succeeds on the other nodes, and then entries are appended.
//  2. The role begins a tail on B.
//  3. B returns, and gets the entries before it gets the REVOKE.
//
// It uses nothing of the session, since a tail may wait in the background.
type unconfirmedScan struct {
	engine.Scanner
	node   *Node
	stream state.Desc // the stream as the node's catalog had it when the tail began
	permit access.Permit
	known  replication.EntryID // the last entry that the node had then

	confirmed bool
	holds     bool  // the Scanner is at an entry that Next has not returned yet
	err       error // the error of the repeated checks
}

// confirmPause is the time between two questions to members that have no majority yet.
const confirmPause = 100 * time.Millisecond

// unconfirmed wraps the scan of a tail that begins without a majority. The parameter known is the last entry that this
// node knows at that time.
func (r *Stream) unconfirmed(scan engine.Scanner, known replication.EntryID) engine.Scanner {
	return &unconfirmedScan{Scanner: scan, node: r.reader.Node, stream: r.underItsName(), permit: r.permit(), known: known}
}

// underItsName returns the newest description in which the stream has the name that the statement has used.
func (r *Stream) underItsName() state.Desc {
	if now, _ := r.reader.Catalog.Snapshot().StreamByID(r.desc.ID); now.Name == r.desc.Name {
		return now
	}
	return r.desc
}

func (s *unconfirmedScan) Next(ctx context.Context) bool {
	s.err = nil
	if !s.holds && !s.Scanner.Next(ctx) {
		return false
	}
	if !s.confirmed && s.Entry().ID > s.known {
		s.err = s.confirm(ctx)
		s.confirmed = s.err == nil
	}
	s.holds = s.err != nil
	return !s.holds
}

// Ahead returns no entries until the checks have been repeated, because a page may mix old and new entries.
func (s *unconfirmedScan) Ahead() []replication.Entry {
	if !s.confirmed {
		return nil
	}
	return s.Scanner.Ahead()
}

func (s *unconfirmedScan) Err() error {
	if s.err != nil {
		return s.err
	}
	return s.Scanner.Err()
}

// confirm waits until a default read is possible, which brings the node's catalog up to date for the stream.
func (s *unconfirmedScan) confirm(ctx context.Context) error {
	for ctx.Err() == nil {
		_, err := s.node.Catalog.Names.Ends(ctx, engine.Fresh, s.stream)
		if err == nil {
			return s.check()
		}
		if engine.KindOf(err) != engine.KindNoQuorum && ctx.Err() == nil {
			return err
		}
		backoff.Sleep(ctx, confirmPause)
	}
	return ErrWaitEnded(ctx)
}

func (s *unconfirmedScan) check() error {
	if err := s.permit.Check(); err != nil {
		return err
	}
	return s.node.checkNamed(s.stream)
}

// checkNamed returns an error if the stream of a tail has lost the name under which the tail has found it.
func (n *Node) checkNamed(found state.Desc) error {
	if now, exists := n.Catalog.Snapshot().StreamByID(found.ID); !exists || now.Named != found.Named {
		return pgerror.Newf(pgerrcode.SerializationFailure, "stream \"%s\" was renamed or dropped", found.Name).
			WithDetail("The tail began while this node was cut off, and may have followed the name's former stream.").
			WithHint("Look the stream up again, and check your position in it.")
	}
	return nil
}
