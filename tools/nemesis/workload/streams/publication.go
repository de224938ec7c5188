package streams

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// A publication is one way to append a group to a shared stream.
type publication func(context.Context, group) (receipt, error)

// A receipt is what a publisher is told about its append. Fields that the answer does not include are 0.
type receipt struct {
	rows                 int
	first, term, version int64
}

// insert returns the INSERT of some rows of a group, and its parameters as text.
func (p *publisher) insert(g group, from, to int) (sql string, params [][]byte) {
	param := func(format string, value any) string {
		params = append(params, fmt.Appendf(nil, format, value))
		return fmt.Sprint("$", len(params))
	}
	var columns string
	var rows []string
	for i := from; i < to; i++ {
		values := param(`\x%x`, g.payloads[i])
		columns = "data"
		if g.key != "" {
			columns, values = columns+", cart", values+", "+param("%s", g.key)
		}
		if g.version != 0 {
			columns, values = columns+", version", values+", "+param("%d", g.version+int64(i))
		}
		rows = append(rows, "("+values+")")
	}
	return fmt.Sprintf("INSERT INTO %s (%s) VALUES %s", p.stream.Name, columns, strings.Join(rows, ", ")), params
}

// returning is the INSERT of a whole group, which returns its receipt.
func (p *publisher) returning(g group) (sql string, params [][]byte) {
	sql, params = p.insert(g, 0, len(g.payloads))
	switch {
	case g.unique:
		sql += " ON CONFLICT (cart) DO NOTHING"
	case g.repeated:
		sql += " ON CONFLICT DO NOTHING"
	}
	sql += " RETURNING entry_id, term"
	if g.key != "" {
		sql += ", version"
	}
	return sql, params
}

func receiptOf(result *pgconn.Result) (receipt, error) {
	if result.Err != nil || len(result.Rows) == 0 {
		return receipt{}, result.Err
	}
	var numbers [3]int64
	for i, text := range result.Rows[0] {
		numbers[i], _ = strconv.ParseInt(string(text), 10, 64) // the value is a bigint, so it parses
	}
	return receipt{len(result.Rows), numbers[0], numbers[1], numbers[2]}, nil
}

func (p *publisher) statement(ctx context.Context, g group) (receipt, error) {
	sql, params := p.returning(g)
	return receiptOf(p.conn.PgConn().ExecParams(ctx, sql, params, nil, nil, nil).Read())
}

// transaction appends the rows one by one in a block, and sometimes rolls it back.
func (p *publisher) transaction(ctx context.Context, g group) (receipt, error) {
	_, err := p.conn.Exec(ctx, "BEGIN")
	for i := 0; i < len(g.payloads) && err == nil; i++ {
		sql, params := p.insert(g, i, i+1)
		err = p.conn.PgConn().ExecParams(ctx, sql, params, nil, nil, nil).Read().Err
	}
	if err != nil || p.rand.IntN(10) == 0 {
		_, failure := p.conn.Exec(ctx, "ROLLBACK")
		return receipt{}, errNotSent{cmp.Or(failure, err, error(errRolledBack))}
	}
	_, err = p.conn.Exec(ctx, "COMMIT")
	return receipt{rows: len(g.payloads)}, err
}

// copy appends the rows with COPY in a block, which makes them one group.
func (p *publisher) copy(ctx context.Context, g group) (receipt, error) {
	columns, key := "data", ""
	if g.key != "" {
		columns, key = "data, cart", "\t"+g.key
	}
	var lines strings.Builder
	for _, payload := range g.payloads {
		fmt.Fprintf(&lines, `\\x%x%s`+"\n", payload, key)
	}
	var tag pgconn.CommandTag
	err := pgx.BeginFunc(ctx, p.conn, func(pgx.Tx) (err error) {
		sql := fmt.Sprintf("COPY %s (%s) FROM STDIN", p.stream.Name, columns)
		tag, err = p.conn.PgConn().CopyFrom(ctx, strings.NewReader(lines.String()), sql)
		return err
	})
	return receipt{rows: int(tag.RowsAffected())}, err
}

// pipeline sends several appends before it waits for the first answer.
func (p *publisher) pipeline(ctx context.Context) error {
	ctx, stop := limit(ctx, p.conn, p.patience)
	defer stop()
	pipe := p.conn.PgConn().StartPipeline(ctx)
	groups := make([]group, 2+p.rand.IntN(10))
	call := p.run.Now()
	for i := range groups {
		groups[i] = p.newGroup(1)
		p.maybeGuessVersion(&groups[i])
		sql, params := p.returning(groups[i])
		pipe.SendQueryParams(sql, params, nil, nil, nil)
		pipe.SendPipelineSync()
	}
	broken := pipe.Flush()
	var first error
	for _, g := range groups {
		result := &pgconn.Result{Err: errUnanswered}
		if broken == nil {
			result, broken = receiveResult(pipe)
		}
		told, err := receiptOf(result)
		first = cmp.Or(first, p.record(call, g, told, err))
	}
	return cmp.Or(broken, pipe.Close(), first)
}
