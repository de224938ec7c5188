package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

const (
	// shortQuery is the length up to which a text is parsed in a moment, and takes a few megabytes at most.
	shortQuery = 8 << 10
	// freeParse is how much memory the parser takes before the session borrows it.
	freeParse = 4 << 20
)

// parse reads the statements of a text. The parser may need several hundred times the length of the text, much of it
// outside the heap, and seconds. So a long text borrows its memory as the parser goes, and can be stopped.
func (s *conversation) parse(text string) ([]sql.Statement, error) {
	if len(text) <= shortQuery {
		return s.Node().Cache().Parse(text)
	}
	defer s.BeginStep(s.Life().Resume())()
	if !s.Reserved().Held() { // a statement may run for ever, and its tree is counted on its own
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
	reserved int64 // for the present step
}

// admit is a sql.Admit. Like any large message, the text waits for its loan. A loan has a maximum, so beyond the size
// of the largest value the node must really have the memory.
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
