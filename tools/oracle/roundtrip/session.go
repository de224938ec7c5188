package roundtrip

import (
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
)

// A session is a connection of a trip, to a node or to PostgreSQL. Any error fails the trip.
type session struct {
	trip   *trip
	dsn    string
	conn   *pgconn.PgConn
	format int16 // the format in which query asks for results
}

func (t *trip) connect(dsn string) *session {
	config, err := pgconn.ParseConfig(dsn)
	t.check(err)
	config.RuntimeParams = map[string]string{"timezone": "UTC"}
	conn, err := pgconn.ConnectConfig(t.ctx, config)
	t.check(err)
	t.conns = append(t.conns, conn)
	return &session{trip: t, dsn: dsn, conn: conn}
}

// send sends batches as a pipeline, in either protocol.
func (s *session) send(batches ...[]statement) result {
	var r request
	simple := s.trip.protocols.oneIn(2)
	for _, list := range batches {
		r.addBatch(simple, list...)
		for _, statement := range list {
			s.trip.note("%s", statement.sql)
		}
	}
	res, err := r.send(s.conn)
	s.trip.check(err)
	return res
}

// exec runs a statement whose result is text.
func (s *session) exec(format string, args ...any) result {
	return s.send([]statement{{sql: fmt.Sprintf(format, args...)}})
}

// query runs a statement whose result has the session's format.
func (s *session) query(format string, args ...any) result {
	return s.send([]statement{{sql: fmt.Sprintf(format, args...), resultFormat: s.format}})
}

// holds reports whether a query returns true.
func (s *session) holds(format string, args ...any) bool {
	rows := s.exec(format, args...).rows
	return len(rows) == 1 && string(rows[0][0]) == "t"
}

func (s *session) await(format string, args ...any) {
	s.trip.await(func() bool { return s.holds(format, args...) })
}

// fill copies a batch into a table.
func (s *session) fill(table string, b batch) {
	s.send(textFormat.into(s.trip.dice, table+" ("+listOf(b.columns)+")", b))
}
