package streams

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/tools/nemesis/history"
	"github.com/walle-log/walle/tools/rig"
)

// act does one of the things that a writer does.
func (p *program) act(ctx context.Context, conn *pgx.Conn) error {
	switch n := p.rand.IntN(100); {
	case p.stream.large:
		return p.appendLarge(ctx, conn)
	case n < 40:
		return p.append(ctx, conn, 1, p.statement)
	case n < 50:
		return p.append(ctx, conn, 2+p.rand.IntN(8), p.statement)
	case n < 60:
		return p.append(ctx, conn, 1+p.rand.IntN(4), p.transaction)
	case n < 66:
		return p.append(ctx, conn, 1+p.rand.IntN(4), p.batch)
	case n < 72:
		return p.append(ctx, conn, 1+p.rand.IntN(3), p.exact)
	case n < 86:
		return p.pipeline(ctx, conn, 2+p.rand.IntN(30))
	case n < 88:
		return p.append(ctx, conn, 1+p.rand.IntN(3), p.rollback)
	case n < 94:
		ctx, cancel := limit(ctx, conn, p.stream.patience())
		defer cancel()
		return p.takeClaim(ctx, conn, "renew", "RENEW STREAM "+p.stream.Name)
	case n < 98:
		return p.catchUp(ctx, conn)
	case p.stream.trims:
		return p.trim(ctx, conn)
	}
	return nil
}

// A form is a way to append a group.
type form func(ctx context.Context, conn *pgx.Conn, group [][]byte) ([]place, error)

// A place is where an entry was appended.
type place struct{ ID, Term int64 }

// payloads makes n new payloads.
func (p *program) payloads(n int) [][]byte {
	group := make([][]byte, n)
	for i := range group {
		p.named++
		group[i] = newPayload(fmt.Sprintf("%s/%d", p.who, p.named), p.rand)
	}
	return group
}

// append appends a group of n new payloads. If the outcome is unknown (SQLSTATE 08007), it sends the group again at
// once. If that fails too, the claim may be lost, and settle resolves the append after the next claim.
func (p *program) append(ctx context.Context, conn *pgx.Conn, n int, do form) error {
	err := p.try(ctx, conn, doubt{p.payloads(n), p.cursor.tail + 1}, do)
	if rig.Code(err) == "08007" {
		err = p.settle(ctx, conn)
	}
	return err
}

// try appends a group and records the outcome.
func (p *program) try(ctx context.Context, conn *pgx.Conn, d doubt, do form) error {
	ctx, cancel := limit(ctx, conn, p.stream.patience())
	defer cancel()
	p.belief.unsure()
	span := history.Span{Call: p.run.Now()}
	places, err := do(ctx, conn, d.payloads)
	span.Return = p.run.Now()
	err = p.record(span, d, places, err)
	p.sure()
	return err
}

// settle repeats an append of unknown outcome, with the entry ids that it would have got.
func (p *program) settle(ctx context.Context, conn *pgx.Conn) error {
	if p.doubt == nil {
		return nil
	}
	d := *p.doubt
	err := p.try(ctx, conn, d, func(ctx context.Context, conn *pgx.Conn, group [][]byte) ([]place, error) {
		return p.insert(ctx, conn, d.first, group)
	})
	outcome := outcomeOf(err)
	if outcome != history.Present && outcome != history.Absent && !errors.Is(err, errTrimmed) {
		return err
	}
	p.doubt = nil
	return p.catchUp(ctx, conn)
}

// sure lets the program answer reads from its memory again, unless the outcome of an append is unknown.
func (p *program) sure() {
	if p.doubt == nil {
		p.belief.is(p.cursor)
	}
}

// record records the outcome of an append. If err is nil, the parameter places says where the group's entries were
// appended.
func (p *program) record(span history.Span, d doubt, places []place, err error) error {
	group := d.payloads
	a := history.Attempt{Span: span, Who: p.who, Digests: digests(group), Outcome: outcomeOf(err), First: d.first}
	switch a.Outcome {
	case history.Applied:
		if len(places) != len(group) {
			p.stream.Complain("%s appended %d entries, and was told of %d", p.who, len(group), len(places))
			return fmt.Errorf("%d places for %d entries", len(places), len(group))
		}
		a.First, a.Term = places[0].ID, places[0].Term
		if p.doubt != nil && p.doubt.first == a.First {
			p.doubt = nil // either the doubtful append is in the log now, or this append has taken its place
		}
	case history.Unknown:
		if p.doubt == nil {
			p.doubt = &d
		}
	}
	p.stream.attempted(a)
	if err != nil {
		if !errors.Is(err, errRolledBack) {
			p.run.Refused("append", err)
		}
		return err
	}
	return p.extend(a, places)
}

// extend moves the cursor past the appended entries.
func (p *program) extend(a history.Attempt, places []place) error {
	for i, at := range places {
		if at.ID != a.First+int64(i) || at.Term != a.Term {
			p.stream.Complain("%s appended a group and was told of places %v", p.who, places)
		}
	}
	if p.doubt != nil {
		return errors.New("an append is in doubt before one that was acknowledged")
	}
	if a.First != p.cursor.tail+1 {
		p.stream.Complain("%s appended entry %d after entry %d", p.who, a.First, p.cursor.tail)
		return fmt.Errorf("entry %d after %d", a.First, p.cursor.tail)
	}
	for _, d := range a.Digests {
		p.cursor.saw(history.Entry{Term: a.Term, Digest: d})
	}
	return nil
}

// statement is one INSERT.
func (p *program) statement(ctx context.Context, conn *pgx.Conn, group [][]byte) ([]place, error) {
	return p.insert(ctx, conn, 0, group)
}

// exact is one INSERT that names the ids of its entries.
func (p *program) exact(ctx context.Context, conn *pgx.Conn, group [][]byte) ([]place, error) {
	return p.insert(ctx, conn, p.cursor.tail+1, group)
}

// insert runs one INSERT. If the given entry id is not 0, the statement inserts the entries from that id on, unless
// they already exist.
func (p *program) insert(ctx context.Context, conn *pgx.Conn, first int64, group [][]byte) ([]place, error) {
	var values []string
	var args []any
	for i, payload := range group {
		if first == 0 {
			values = append(values, fmt.Sprintf("($%d)", i+1))
			args = append(args, payload)
			continue
		}
		values = append(values, fmt.Sprintf("($%d, $%d)", 2*i+1, 2*i+2))
		args = append(args, first+int64(i), payload)
	}
	columns, conflict := "data", ""
	if first != 0 {
		columns, conflict = "entry_id, data", "ON CONFLICT DO NOTHING"
	}
	rows, err := conn.Query(ctx, fmt.Sprintf("INSERT INTO %s (%s) VALUES %s %s RETURNING entry_id, term",
		p.stream.Name, columns, strings.Join(values, ", "), conflict), args...)
	if err != nil {
		return nil, err
	}
	places, err := pgx.CollectRows(rows, pgx.RowToStructByPos[place])
	switch code := rig.Code(err); {
	case code == "40001":
		p.stream.Complain("%s: a single INSERT has failed like a transaction: %v", p.who, err)
	case first != 0 && (code == "23505" || code == "22023"):
		return nil, errAbsent{err}
	case first != 0 && code == "WA003":
		return nil, errTrimmed
	case first != 0 && err == nil && len(places) == 0:
		return nil, errThere
	}
	return places, err
}

func (p *program) insertOne() string {
	return fmt.Sprintf("INSERT INTO %s (data) VALUES ($1) RETURNING entry_id, term", p.stream.Name)
}

// buffer begins a transaction, and runs one INSERT for each payload in it.
func (p *program) buffer(ctx context.Context, conn *pgx.Conn, group [][]byte) (pgx.Tx, []place, error) {
	tx, err := conn.Begin(ctx)
	if err != nil {
		return nil, nil, errNotSent{err}
	}
	places := make([]place, len(group))
	for i, payload := range group {
		if err := tx.QueryRow(ctx, p.insertOne(), payload).Scan(&places[i].ID, &places[i].Term); err != nil {
			return nil, nil, errNotSent{err}
		}
	}
	return tx, places, nil
}

func (p *program) transaction(ctx context.Context, conn *pgx.Conn, group [][]byte) ([]place, error) {
	tx, places, err := p.buffer(ctx, conn, group)
	if err != nil {
		return nil, err
	}
	return places, tx.Commit(ctx)
}

// errRolledBack is the result of an append that its program has rolled back.
var errRolledBack = errNotSent{errors.New("rolled back")}

func (p *program) rollback(ctx context.Context, conn *pgx.Conn, group [][]byte) ([]place, error) {
	tx, _, err := p.buffer(ctx, conn, group)
	if err == nil {
		err = tx.Rollback(ctx)
	}
	if err != nil {
		return nil, errNotSent{err}
	}
	return nil, errRolledBack
}

// batch sends several statements before one Sync, which makes them an implicit transaction.
func (p *program) batch(ctx context.Context, conn *pgx.Conn, group [][]byte) ([]place, error) {
	var b pgx.Batch
	places := make([]place, len(group))
	for i, payload := range group {
		b.Queue(p.insertOne(), payload).QueryRow(func(row pgx.Row) error { return row.Scan(&places[i].ID, &places[i].Term) })
	}
	return places, conn.SendBatch(ctx, &b).Close()
}

// pipeline appends n payloads, one by one, without waiting for answers.
func (p *program) pipeline(ctx context.Context, conn *pgx.Conn, n int) error {
	ctx, cancel := limit(ctx, conn, p.stream.patience())
	defer cancel()
	p.belief.unsure()
	pipe := conn.PgConn().StartPipeline(ctx)
	group := p.payloads(n)
	call := p.run.Now()
	for _, payload := range group {
		pipe.SendQueryParams(p.insertOne(), [][]byte{payload}, []uint32{pgtype.ByteaOID}, []int16{1}, []int16{1, 1})
		pipe.SendPipelineSync()
	}
	broken := pipe.Flush()
	var first error
	refused := false
	for _, payload := range group {
		answer := answer{err: errUnanswered}
		if broken == nil {
			answer, broken = receive(pipe)
		}
		d := doubt{[][]byte{payload}, p.cursor.tail + 1}
		err := p.record(history.Span{Call: call, Return: p.run.Now()}, d, answer.at, answer.err)
		refused = refused || outcomeOf(answer.err) == history.NotApplied
		if first == nil {
			first = err
		}
	}
	p.sure()
	if refused {
		p.doubt = nil // its entry id is unknown: the entries after a refused one get smaller ids
	}
	return cmp.Or(first, pipe.Close())
}

// An answer is the result of one append of a pipeline.
type answer struct {
	at  []place
	err error
}

var errUnanswered = errors.New("sent, and not answered")

// receive calls receiveResult, and decodes the places that the append has returned.
func receive(pipe *pgconn.Pipeline) (a answer, broken error) {
	result, broken := receiveResult(pipe)
	for _, row := range result.Rows {
		a.at = append(a.at, place{int64(binary.BigEndian.Uint64(row[0])), int64(binary.BigEndian.Uint64(row[1]))})
	}
	a.err = result.Err
	return a, broken
}

// receiveResult receives the answer to the oldest append of a pipeline. The append is durable only when its Sync has
// ended. The result broken is set if no more answers will come.
func receiveResult(pipe *pgconn.Pipeline) (result *pgconn.Result, broken error) {
	result = new(pgconn.Result)
	for {
		next, err := pipe.GetResults()
		if r, ok := next.(*pgconn.ResultReader); ok {
			result = r.Read()
			err = result.Err
		}
		if err != nil {
			result.Err = err
			if !survives(err) {
				return &pgconn.Result{Err: errUnanswered}, err
			}
		}
		if _, ok := next.(*pgconn.PipelineSync); ok {
			return result, nil
		}
	}
}

// survives reports whether the connection can be used after err.
func survives(err error) bool {
	var refused *pgconn.PgError
	return errors.As(err, &refused) && refused.Severity != "FATAL"
}

// trim drops the entries that this program knows, except for the last thousand.
func (p *program) trim(ctx context.Context, conn *pgx.Conn) error {
	to := p.cursor.tail - 1000
	if p.stream.large {
		to = p.cursor.tail - 50
	}
	if to < 1 {
		return nil
	}
	p.stream.trimmed.Store(max(p.stream.trimmed.Load(), to))
	ctx, cancel := limit(ctx, conn, p.stream.patience())
	defer cancel()
	if _, err := conn.Exec(ctx, fmt.Sprintf("TRIM STREAM %s TO %d", p.stream.Name, to)); err != nil {
		p.run.Refused("trim", err)
		if conn.IsClosed() {
			return err
		}
	}
	return nil
}

func digests(group [][]byte) []uint64 {
	list := make([]uint64, len(group))
	for i, payload := range group {
		list[i] = history.Digest(payload)
	}
	return list
}
