package tail

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/cmd/walle/client"
	"github.com/walle-log/walle/cmd/walle/output"
	"github.com/walle-log/walle/cmd/walle/stream"
)

// reader reads a stream in rounds, across sessions. A round asks a majority where the stream ends, and reads up to
// there. A single TAIL statement would not do: with a condition it does not tell how far it has read, and on a node
// that is cut off from its peers it waits for ever.
type reader struct {
	options
	name string
	show func(output.Record) error

	// These are set by the first session that gets far enough.
	oid       uint32 // tells the stream from a later one of the same name; zero until then
	condition string
	at        position // every entry up to this one is shown, or does not match
}

// position is an entry. Its term tells it from one that got the same id after a recovery, and is zero if not known.
type position struct{ id, term int64 }

const (
	roundEvery   = time.Second     // while no notification comes
	roundTimeout = 3 * time.Second // for finding the end; then another node is asked
)

// read continues in a session.
func (r *reader) read(ctx context.Context, conn *pgx.Conn) error {
	const setup = "SET read_consistency = 'linearizable'; SET DateStyle = 'ISO'; SET bytea_output = 'hex'"
	if _, err := conn.Exec(ctx, setup); err != nil {
		return err
	}
	for listening := false; ; listening = true {
		if err := r.round(ctx, conn); err != nil || !r.follow {
			return err
		}
		var err error
		if listening {
			err = awaitCommit(ctx, conn)
		} else { // the next round finds what was committed before this
			_, err = conn.Exec(ctx, "LISTEN "+pgx.Identifier{r.name}.Sanitize())
		}
		if err != nil {
			return err
		}
	}
}

// awaitCommit waits for a notification, or for the time of the next round.
func awaitCommit(ctx context.Context, conn *pgx.Conn) error {
	waiting, cancel := context.WithTimeout(ctx, roundEvery)
	_, err := conn.WaitForNotification(waiting)
	cancel()
	for err == nil { // one round serves all that have arrived
		_, err = conn.WaitForNotification(waiting)
	}
	if conn.IsClosed() {
		return err
	}
	return ctx.Err()
}

func (r *reader) round(ctx context.Context, conn *pgx.Conn) error {
	oid, last, err := r.findEnd(ctx, conn)
	switch {
	case err != nil:
	case r.oid == 0:
		err = r.begin(ctx, conn, oid, last)
	case r.oid != oid:
		err = r.replaced()
	default:
		err = r.checkPosition(ctx, conn, last)
	}
	if err != nil || last.id <= r.at.id {
		return err
	}
	if err := r.scan(ctx, conn, last.id); err != nil {
		return err
	}
	r.at = last
	return nil
}

func (r *reader) findEnd(ctx context.Context, conn *pgx.Conn) (oid uint32, last position, err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	query := "SELECT tableoid, entry_id, term FROM " + stream.SQL(r.name) + " ORDER BY entry_id DESC LIMIT 1"
	if err = conn.QueryRow(ctx, query).Scan(&oid, &last.id, &last.term); err == pgx.ErrNoRows {
		query = "SELECT $1::text::regclass::oid, coalesce(max(first_entry_id) - 1, 0) FROM walle.streams WHERE name = $2"
		err = conn.QueryRow(ctx, query, stream.SQL(r.name), r.name).Scan(&oid, &last.id)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("the node, or a majority of the replicas of stream %q, does not answer", r.name)
	}
	return oid, last, err
}

func (r *reader) replaced() error {
	return fmt.Errorf("the name %q has passed to another stream", r.name)
}

// begin fixes the condition, and finds the position before the first entry to show.
func (r *reader) begin(ctx context.Context, conn *pgx.Conn, oid uint32, last position) error {
	condition, err := r.buildCondition(ctx, conn)
	if err != nil {
		return err
	}
	matches := fmt.Sprintf("SELECT entry_id FROM %s WHERE entry_id <= %d AND %s", stream.SQL(r.name), last.id, condition)
	if r.all {
		matches += " ORDER BY entry_id LIMIT 1"
	} else {
		matches += fmt.Sprintf(" ORDER BY entry_id DESC LIMIT %d", r.count)
	}
	first := r.from
	if first == 0 {
		query := fmt.Sprintf("SELECT coalesce(min(entry_id), %d) FROM (%s) AS matches", last.id+1, matches)
		if err := conn.QueryRow(ctx, query).Scan(&first); err != nil {
			return err
		}
	}
	r.oid, r.condition, r.at = oid, condition, position{id: first - 1}
	if r.at.id == last.id {
		r.at = last
	}
	return nil
}

func (r *reader) buildCondition(ctx context.Context, conn *pgx.Conn) (string, error) {
	condition := "true"
	if r.where != "" {
		// A condition that is valid without parentheses cannot close ours, and so escape the range of ids.
		_, err := conn.PgConn().Prepare(ctx, "", "SELECT FROM "+stream.SQL(r.name)+" WHERE "+r.where, nil)
		if err != nil {
			return "", fmt.Errorf("--where: %w", err)
		}
		condition = "(" + r.where + "\n)" // it may end with a comment
	}
	if r.since.IsSet() {
		since, err := r.since.SQL(ctx, conn)
		return condition + " AND appended_at >= " + since, err
	}
	return condition, nil
}

// checkPosition fails if a recovery has dropped the entry at the position: other entries have then got its id.
func (r *reader) checkPosition(ctx context.Context, conn *pgx.Conn, last position) error {
	if r.at.term == 0 || last.term == 0 || last.term == r.at.term && last.id >= r.at.id {
		return nil
	}
	var term int64
	err := conn.QueryRow(ctx, "SELECT term FROM "+stream.SQL(r.name)+" WHERE entry_id = $1", r.at.id).Scan(&term)
	switch {
	case client.Code(err) == "22023": // trimmed; the scan fails if the next one is, too
		return nil
	case err == pgx.ErrNoRows, err == nil && term != r.at.term:
		return fmt.Errorf("a recovery of stream %q has dropped entry %d, which was already read", r.name, r.at.id)
	}
	return err
}

// scan shows the entries after the position, up to an id.
func (r *reader) scan(ctx context.Context, conn *pgx.Conn, to int64) error {
	query := fmt.Sprintf("SELECT tableoid, * FROM %s WHERE entry_id BETWEEN %d AND %d AND %s ORDER BY entry_id",
		stream.SQL(r.name), r.at.id+1, to, r.condition)
	rows := conn.PgConn().ExecParams(ctx, query, nil, nil, nil, nil)
	for rows.NextRow() {
		if err := r.visit(conn, rows); err != nil {
			return err // the session ends, and reads no more rows
		}
	}
	_, err := rows.Close()
	return err
}

func (r *reader) visit(conn *pgx.Conn, rows *pgconn.ResultReader) error {
	values := rows.Values()
	if integer(values[0]) != int64(r.oid) {
		return r.replaced()
	}
	err := r.show(output.Record{Fields: rows.FieldDescriptions()[1:], Values: values[1:], Types: conn.TypeMap()})
	r.at = position{integer(values[1]), integer(values[2])}
	return err
}

// integer parses a system column, which always holds one.
func integer(text []byte) int64 {
	n, _ := strconv.ParseInt(string(text), 10, 64)
	return n
}
