package insert

import (
	"slices"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/wire"
)

// A driver's executemany sends hundreds of INSERTs without waiting for their results, and a draw is a round trip. So an
// INSERT looks at the input that has arrived, and also draws for the INSERTs into the same table that directly follow it:
//
//	input   Bind Execute   Bind Execute   Bind Execute   Sync │ Bind Execute …
//	        draws 7 to 9   takes 8        takes 9             │ has not arrived yet, and draws for itself
//
// The numbers keep their order, because the draw happens after each of these statements was sent, and before it is
// answered. That is not true of later input, which therefore never gets numbers that an error has left over.

// A lookahead draws at most 1/aheadShare of the column's range. Otherwise a few failed batches would use up a
// smallserial.
const aheadShare = 2048

// lookahead counts the numbers that the statements behind a running INSERT are going to need. It plans nothing, so it
// can be wrong about a statement that is going to fail, which only leaves a gap.
type lookahead struct {
	plan  *Plan
	count int
	until int64 // the wire.Reader.Offset after the last message that was counted

	parsed map[string]sql.Statement // the statements of the Parse messages so far, by name
	bound  sql.Statement            // the statement that was last bound to the unnamed portal

	last      sql.Statement // the last one that was counted
	lastCount int
}

// lookAhead counts the numbers of the statements behind an INSERT of VALUES that is about to draw.
func (p *Plan) lookAhead() (count int, until int64) {
	s := p.session
	l := lookahead{plan: p, until: s.Reader().Offset()}
	switch {
	case s.Batch().Several():
		for _, stmt := range s.Batch().Following() {
			if !l.addStatement(stmt) {
				break
			}
		}
	case s.Tx().Latest() == p.stmt && p.IsPipelined(): // during other statements, the session's watch uses the reader
		l.addInput()
	}
	if l.count > 0 && p.stmt.NoticesDraws() {
		l.count = 0
	}
	return l.count, l.until
}

// addInput counts the messages that have arrived.
func (l *lookahead) addInput() {
	s := l.plan.session
	for s.Conn().HasInput() { // with TLS, the reader gets one record at a time
		if s.Reader().Fill() != nil {
			break // its buffer is full, or the next read gets the connection's error again
		}
	}
	const lengthBytes = 4
	for rest := wire.NewBody(s.Reader().Rest()); ; {
		kind, length := rest.Byte(), int(rest.Int32())
		body := rest.Bytes(length - lengthBytes)
		if rest.Broken() || !l.addMessage(kind, wire.NewBody(body)) {
			return
		}
		l.until += int64(1 + length)
	}
}

// addMessage returns false if the series of INSERTs ends before a message.
func (l *lookahead) addMessage(kind byte, body wire.Body) bool {
	switch name := body.CString(); kind {
	case 'S', 'H', 'D':
		return true
	case 'P':
		stmt, err := l.plan.session.Node().Cache().ParseOne(string(body.CString()))
		if l.parsed == nil {
			l.parsed = make(map[string]sql.Statement)
		}
		l.parsed[string(name)] = stmt
		return err == nil
	case 'B':
		l.bound = l.prepared(string(body.CString()))
		return len(name) == 0
	case 'E':
		return len(name) == 0 && l.addStatement(l.bound)
	}
	return false
}

// prepared returns the statement that a name is going to mean, or nil.
func (l *lookahead) prepared(name string) sql.Statement {
	if stmt, ok := l.parsed[name]; ok {
		return stmt
	}
	return l.plan.session.Protocol().StatementNamed(name)
}

// addStatement returns false if the series of INSERTs ends before a statement, which may be nil.
func (l *lookahead) addStatement(stmt sql.Statement) bool {
	if execute, ok := stmt.(*sql.Execute); ok && !execute.NoticesDraws() {
		stmt = l.prepared(execute.Name)
	}
	insert, ok := stmt.(*sql.Insert)
	if !ok || insert.Stream.Name != l.plan.stmt.Stream.Name {
		return false
	}
	if stmt != l.last {
		if insert.NoticesDraws() {
			return false
		}
		l.last, l.lastCount = stmt, l.numberedRows(insert)
	}
	if schema := l.plan.desc.Schema; int64(l.count+l.lastCount) > schema.Columns[schema.Counter.Column-1].CounterMax()/aheadShare {
		return false
	}
	l.count += l.lastCount
	return true
}

// numberedRows is Plan.numberedRows for a statement that has no plan yet.
func (l *lookahead) numberedRows(insert *sql.Insert) (count int) {
	g := l.plan.given
	i := g.counter // among the values of a row
	if len(insert.Columns) > 0 {
		i = slices.IndexFunc(insert.Columns, func(c sql.Column) bool { return g.layout.Index(c.Name) == g.counter })
	} else if 0 <= g.version && g.version < g.counter {
		i--
	}
	for _, row := range insert.Rows {
		if i < 0 || i >= len(row) || row[i].Kind == sql.ValueDefault {
			count++
		}
	}
	return count
}
