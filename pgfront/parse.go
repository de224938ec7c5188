package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

const (
	// shortQuery is the length up to which parsing is quick, and needs at most a few megabytes.
	shortQuery = 8 << 10
	// freeParse is how much memory the parser may use before the session has to borrow memory for it.
	freeParse = 4 << 20
)

// parse parses the statements of a text. The parser can take seconds, and can need several hundred times the text's
// length in memory, much of it outside Go's heap. So for a long text, parse borrows memory step by step, and can be
// cancelled.
func (s *conversation) parse(text string) ([]sql.Statement, error) {
	if len(text) <= shortQuery {
		return s.Node().Cache().Parse(text)
	}
	defer s.BeginStep(s.Life().Resume())()
	if !s.Reserved().Held() { // repay the loan after parsing: a statement may run for ever, and its tree is counted separately
		defer s.Reserved().Release()
	}
	p := longParse{conv: s, ctx: s.Current()}
	defer p.release()
	statements, err := s.Node().Cache().ParseAdmitted(text, p.admit)
	if cause, stopped := context.Cause(p.ctx).(*pgerror.Error); stopped {
		return nil, cause
	}
	return statements, err
}

// parseOne is parse for a prepared statement.
func (s *conversation) parseOne(text string) (sql.Statement, error) {
	statements, err := s.parse(text)
	if err != nil {
		return nil, err
	}
	return sql.Only(text, statements)
}

// longParse admits the steps of parsing one long text.
type longParse struct {
	conv     *conversation
	ctx      context.Context
	total    int64 // bytes of all steps so far
	reserved int64 // the bytes that are reserved for the present step
}

// admit implements sql.Admit. Like any large message, the text waits until it can borrow the memory. A session's loan
// has an upper limit, however much it asks for. So once the total exceeds the size of the largest value, admit also
// reserves each step's bytes from the node's memory.
func (p *longParse) admit(bytes int64) error {
	p.release()
	p.total += bytes
	s := p.conv
	if err := p.ctx.Err(); err != nil || p.total <= freeParse {
		return err
	}
	if err := s.Reserved().Borrow(p.ctx, p.total); err != nil || p.total <= datum.MaxText {
		return err
	}
	err := s.Node().Memory().Reserve(bytes)
	if err == nil {
		p.reserved = bytes
	} else if p.total > s.Node().Memory().Bytes {
		err = pgerror.Newf(pgerrcode.StatementTooComplex, "statement too complex").
			WithDetail("To parse it would take more memory than this node has for queries.").
			WithHint("Use several queries, parameters or COPY for bulk data.")
	}
	return err
}

func (p *longParse) release() {
	p.conv.Node().Memory().Release(p.reserved)
	p.reserved = 0
}
