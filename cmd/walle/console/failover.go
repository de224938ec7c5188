package console

import (
	"context"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/client"
)

const (
	// moveTimeout limits the search for another node. Without a majority, most other nodes hang. The search must give
	// up early enough for the panel to show what its current node has.
	moveTimeout = 1500 * time.Millisecond
	maxRepeats  = 3 // retries after SQLSTATE 40001
)

// read calls work with a session. work must only read. After SQLSTATE 40001 (serialization failure), read calls work
// again with a new session. After 57P03 (the node cannot serve the read), it tries each other node once. It returns the
// last session, which the caller must release, or nil if no node has answered.
func (p *pool) read(ctx context.Context, work func(*session) error) (*session, error) {
	s, err := p.open(ctx)
	if err != nil {
		return nil, err
	}
	var skipped []string
	for repeats := 0; ; {
		switch err = work(s); {
		case client.Code(err) == client.SerializationFailure && repeats < maxRepeats:
			repeats++
		case isUnserved(err):
			skipped = append(skipped, s.address)
		default:
			return s, err
		}
		moving, cancel := context.WithTimeout(ctx, moveTimeout)
		next, failure := p.open(moving, skipped...)
		cancel()
		if failure != nil {
			return s, err
		}
		s.release()
		s = next
	}
}

// show is like read, for a panel. If no node can serve the read, the panel shows the entries that the last node knows,
// with a warning. A file cannot carry such a warning, so an export does not use show.
func (p *pool) show(ctx context.Context, work func(*session) error) (*session, error) {
	s, err := p.read(ctx, work)
	if s == nil || !isUnserved(err) || s.exec(ctx, "ROLLBACK") != nil {
		return s, err
	}
	s.Lagging, s.Statements, s.Notices = true, nil, nil
	err = work(s)
	s.Lagging = !isUnserved(err) // if this read fails too, the panel shows no entries and needs no warning
	return s, err
}

// isUnserved reports whether a node cannot serve a read now, usually because it reaches no majority.
func isUnserved(err error) bool { return client.Code(err) == client.CannotConnectNow }
