package instance

import (
	"context"
	"errors"
	"fmt"
)

// asynchronousSubscriptions is a query for the subscriptions that do not wait for the stream. A subscription
// ignores the server's synchronous_commit, and its own setting is off by default. It then confirms rows to its
// publisher as soon as they are on this machine's disk. If a failover loses those rows, the publisher never sends
// them again.

const asynchronousSubscriptions = `
SELECT datname, format('ALTER SUBSCRIPTION %I SET (synchronous_commit = on)', subname)
  FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE subsynccommit ~* '^(off|local|false|no|0)$'`

// ErrAsynchronous means that a subscription could not be altered.
var ErrAsynchronous = errors.New("a failover can lose the rows of a subscription")

// SynchronizeSubscriptions makes all subscriptions of a primary wait for the stream. It returns the statements that it has run.
func (s *Server) SynchronizeSubscriptions(ctx context.Context) (done []string, _ error) {
	rows, failed := s.session.query(ctx, asynchronousSubscriptions)
	for _, row := range rows {
		database, statement := string(row[0]), string(row[1])
		if err := s.in.execIn(ctx, database, statement); err != nil {
			failed = errors.Join(failed, fmt.Errorf("%w: %s has failed in database %q: %w", ErrAsynchronous, statement, database, err))
		} else {
			done = append(done, statement)
		}
	}
	return done, failed
}

// execIn runs a statement in a session of its own. The statement's commit does not wait for the stream. That is safe
// because it precedes every later commit in the WAL, so the stream cannot have a later commit without it.
func (in *Instance) execIn(ctx context.Context, database, statement string) error {
	conn, err := in.connect(ctx, in.local(in.Port)+" dbname="+quoted(database),
		map[string]string{"synchronous_commit": "local", "lock_timeout": "100ms", "default_transaction_read_only": "off"})
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	return conn.Exec(ctx, statement).Close()
}
