package instance

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5/pgconn"
)

var errIsolated = errors.New("the server admits no sessions")

// session is the supervisor's connection for short statements. It stays open, since clients may use up all connections.
// It is safe for concurrent use.
type session struct {
	in *Instance

	// silent is set when a statement gets no answer in time, until the server answers anything. A lock on a system
	// catalog does not set it, because statements have a lock_timeout. But such a lock can block a login, so a login
	// that times out does not count as silence.
	silent atomic.Bool

	mu   sync.Mutex // guards conn
	conn *pgconn.PgConn
}

func (s *session) query(ctx context.Context, sql string, args ...string) ([][][]byte, error) {
	if s.in.isolated {
		return nil, errIsolated
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if s.conn == nil || s.conn.IsClosed() {
		conn, database, err := s.in.login(ctx, s.in.local(s.in.Port), map[string]string{"lock_timeout": "100ms"})
		if ctx.Err() == nil {
			s.silent.Store(false)
		}
		if err != nil {
			return nil, err
		}
		s.conn = conn
		if database == spareDatabase { // a lasting session there would make CREATE DATABASE fail
			defer conn.Close(ctx)
		}
	}
	var params [][]byte
	for _, arg := range args {
		params = append(params, []byte(arg))
	}
	result := s.conn.ExecParams(ctx, sql, params, nil, nil, nil).Read()
	s.silent.Store(errors.Is(result.Err, context.DeadlineExceeded))
	return result.Rows, result.Err
}

func (s *session) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn != nil {
		_ = s.conn.Close(context.Background())
	}
}
