// Package appender is how the commands append, load and outbox write to a stream, each row exactly once.
//
//	Connect ─► Claim ─► Begin, the command's own rows ─► Commit ─► Close
//	   ▲                                                   │ no answer
//	   └───────────────────── Retry ◄──────────────────────┘
//
// A batch of rows is one transaction, and COMMIT is sent only when the node has all of them. Before the COMMIT, a
// command can record the batch in a file or in PostgreSQL. A Claim of package client has no such step, which is why
// this package exists. If COMMIT gets no answer, the next session finds out what became of the batch: by its term
// (commit.go), or in a shared stream by its values (search.go). A batch may be sent again only if it is not in the
// stream, and never will be.
//
// To test it: go test ./cmd/walle/internal/appender ./cmd/walle/load
package appender

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/cmd/walle/internal/interrupt"
	"github.com/walle-log/walle/cmd/walle/stream"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/pghost"
)

// retryTimeout is how long Retry keeps trying without progress.
const retryTimeout = time.Minute

// LostError makes Retry continue with another session. It hides the SQLSTATE of its cause.
type LostError string

func (e LostError) Error() string { return string(e) }

// Appender writes to one stream, with one session at a time. Only one goroutine may use it.
type Appender struct {
	Config    *pgx.ConnConfig // the next session tries its first host first
	Transient []string        // SQLSTATEs after which Retry continues, besides those of a failed node
	Warn      func(error)     // called with the first failure since the last progress

	Stream Stream    // the caller sets the name, and each session fills in the rest
	Conn   *pgx.Conn // nil before the first session
	Writer Writer    // the session's writer name, in a shared stream
}

// Quoted returns the stream's name for a statement.
func (a *Appender) Quoted() string { return stream.SQL(a.Stream.Name) }

// Connect opens a session, which has no claim yet.
func (a *Appender) Connect(ctx context.Context) error {
	conn, err := client.Connect(ctx, client.ForWriter(a.Config))
	if err == nil {
		a.Conn, a.Stream, a.Writer = conn, Stream{Name: a.Stream.Name}, ""
	}
	return err
}

// Retry calls the function try until that function succeeds, or fails with an error that another session would get
// too. Between calls, Retry closes the session, so try has to connect again. The claim is not released, and its lease
// keeps other writers away meanwhile.
func (a *Appender) Retry(ctx context.Context, try func() (progressed bool, err error)) error {
	delay := backoff.Delay{Min: 20 * time.Millisecond, Max: time.Second}
	var firstFailure time.Time
	for {
		progressed, err := try()
		nodeFailed := a.nodeFailed(err)
		switch {
		case errors.As(err, new(foreignError)):
			return err
		case !nodeFailed && !errors.As(err, new(LostError)) && !slices.Contains(a.Transient, client.Code(err)):
			return err
		case ctx.Err() != nil:
			return interrupt.Err
		case progressed || firstFailure.IsZero():
			firstFailure = time.Now()
			delay.Reset()
			a.Warn(err)
		case time.Since(firstFailure) > retryTimeout:
			return err
		}
		if !delay.Wait(ctx) {
			return interrupt.Err
		}
		if nodeFailed {
			// Try another host first, because a node that is cut off from its peers still accepts connections.
			a.Config = client.Rotate(a.Config)
		}
		a.disconnect()
	}
}

func (a *Appender) nodeFailed(err error) bool {
	if err == nil || a.Conn == nil { // if no host accepts the first connection, the address is probably wrong
		return false
	}
	return pghost.NodeFailed(err) || (a.Conn.IsClosed() && client.Code(err) == "")
}

func (a *Appender) disconnect() {
	if a.Conn != nil {
		ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
		defer cancel()
		_ = a.Conn.Close(ctx) // the connection is closed even after an error
	}
}

// Close drops a batch that is not committed, frees the stream, and ends the session.
func (a *Appender) Close() {
	if a.Stream.Term != 0 {
		a.release()
	}
	a.disconnect()
}
