package pgfront

import (
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/wire"
)

// lookahead walks over the statements that have arrived behind the running one, without consuming any input. An INSERT
// uses it to draw the serial numbers of a whole pipeline at once: see statement/insert/counters_ahead.go.
type lookahead struct {
	conv   *conversation
	accept func(sql.Statement) bool
	parsed map[string]sql.Statement // the statements of the Parse messages so far, by name
	bound  sql.Statement            // the statement that was last bound to the unnamed portal
}

// VisitFollowing implements session.Running.
func (s *conversation) VisitFollowing(running sql.Statement, accept func(sql.Statement) bool) (until int64) {
	l := lookahead{conv: s, accept: accept}
	switch {
	case s.Batch().Several():
		for _, stmt := range s.Batch().Following() {
			if !l.visitStatement(stmt) {
				break
			}
		}
	case s.Tx().Latest() == running && !s.watch.isOn(): // the watch may use the reader on another goroutine
		return l.visitInput()
	}
	return s.Reader().Offset()
}

// visitInput visits the messages that have arrived. It returns the input offset after the last accepted message.
func (l *lookahead) visitInput() (until int64) {
	s := l.conv
	for s.Conn().HasInput() { // with TLS, the reader gets one record at a time
		if s.Reader().Fill() != nil {
			break // its buffer is full, or the next read gets the connection's error again
		}
	}
	const lengthBytes = 4
	until = s.Reader().Offset()
	for rest := wire.NewBody(s.Reader().Rest()); ; {
		kind, length := rest.Byte(), int(rest.Int32())
		body := rest.Bytes(length - lengthBytes)
		if rest.Broken() || !l.visitMessage(kind, wire.NewBody(body)) {
			return until
		}
		until += int64(1 + length)
	}
}

// visitMessage visits one message. It returns false if the walk must end before that message.
func (l *lookahead) visitMessage(kind byte, body wire.Body) bool {
	switch name := body.CString(); kind {
	case 'S', 'H', 'D':
		return true
	case 'P':
		stmt, err := l.conv.Node().Cache().ParseOne(string(body.CString()))
		if l.parsed == nil {
			l.parsed = make(map[string]sql.Statement)
		}
		l.parsed[string(name)] = stmt
		return err == nil
	case 'B':
		l.bound = l.prepared(string(body.CString()))
		return len(name) == 0
	case 'E':
		return len(name) == 0 && l.visitStatement(l.bound)
	}
	return false
}

// visitStatement visits stmt, which may be nil. It returns false if the walk must end before that statement.
func (l *lookahead) visitStatement(stmt sql.Statement) bool {
	if execute, ok := stmt.(*sql.Execute); ok && !execute.NoticesDraws() {
		stmt = l.prepared(execute.Name)
	}
	return l.accept(stmt)
}

// prepared returns the statement that a name will refer to after the Parse messages visited so far, or nil.
func (l *lookahead) prepared(name string) sql.Statement {
	if stmt, ok := l.parsed[name]; ok {
		return stmt
	}
	if kept, ok := l.conv.statements[name]; ok {
		return kept.stmt
	}
	return nil
}
