package pgfront

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/sequencer"
)

// SettleStreamStmt is SETTLE STREAM s.
type SettleStreamStmt struct {
	sql.Source
	Stream sql.Name
}

func (stmt *SettleStreamStmt) Parse(p *sql.Parser) { stmt.Stream = p.Name() }

// settleStream waits until no append of a connection that was closed before can still reach a shared stream. It is to
// such a stream what another CLAIM is to the others.
func settleStream(ctx context.Context, s *session, stmt *SettleStreamStmt) error {
	desc, err := adminSession{s}.FindStream(ctx, stmt, stmt.Stream, rights.Insert)
	if err != nil {
		return err
	}
	if !desc.Shared {
		return pgerror.Newf(pgerrcode.WrongObjectType, "stream \"%s\" is not shared", desc.Name).
			WithHint("CLAIM STREAM %s decides the outcome of all earlier appends.", quote.Name(desc.Name))
	}
	timeout := s.settings.Timeouts.Append
	backoff.Sleep(ctx, timeout+2*minSilence) // until the session has handed it over, or has dropped it: see presence.go
	err = s.server.cfg.Sequencer.AwaitDecided(ctx, sequencer.Request{Stream: desc.ID, Name: desc.Name, Timeout: timeout})
	return s.server.explainShared(&desc, nil, err)
}
