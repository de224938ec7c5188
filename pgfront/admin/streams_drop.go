package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/hazard"
	"github.com/walle-log/walle/pgfront/pgerror"
	"github.com/walle-log/walle/pgfront/sql"
)

// DropStream runs DROP STREAM.
func DropStream(ctx context.Context, s Session, stmt *sql.DropStream) error {
	name, err := s.StreamName(stmt, stmt.Stream)
	if err != nil {
		return skipMissingRelation(s, stmt.IfExists, stmt.Stream.Name, err)
	}
	var was state.Desc
	req := catalog.DropRequest{Ref: state.Ref{Name: name}, IfExists: stmt.IfExists, Cascade: stmt.Cascade}
	req.Guard = func(d state.Desc) error {
		if d.Consumer == nil {
			was = d
		}
		return s.MustOwn(d)
	}
	leader, err := leaderWarning(ctx, s, req.Ref)
	if err != nil {
		return err
	}
	s.WillDrop(req.Ref)
	dropped, err := s.Cluster().Catalog.Statements.Drop(ctx, req)
	if err = warnUnheard(s, err); err != nil {
		return err
	}
	if dropped && leader != nil {
		s.Hazards().Warn(hazard.ClaimedName, leader)
	}
	if dropped {
		NoticeArchivedDeleted(s, was, was.Extent().Last.ID+1)
	} else {
		s.Notice("NOTICE", &pgerror.Error{
			Code:    pgerrcode.SuccessfulCompletion,
			Message: fmt.Sprintf("relation \"%s\" does not exist, skipping", name),
		})
	}
	return nil
}

// warnUnheard turns an error into a warning if the change is made, and only its writer may not know.
func warnUnheard(s Session, err error) error {
	unheard, ok := errors.AsType[*catalog.UnheardError](err)
	if !ok {
		return err
	}
	who := "its replicas do not say whether a session has claimed it"
	if unheard.Node != "" {
		who = fmt.Sprintf("node \"%s\" cannot be reached", unheard.Node)
	}
	if unheard.Consumer {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "the reader of consumer \"%s\" may not know of the change yet",
			quote.Line(unheard.Stream)).WithDetail("The change is made, but %s. Its ACKs may still be answered.", who))
		return nil
	}
	s.Notice("WARNING", &pgerror.Error{
		Code:    pgerrcode.Warning,
		Message: fmt.Sprintf("the writer of stream \"%s\" may not know of the change yet", quote.Line(unheard.Stream)),
		Detail:  fmt.Sprintf("The change is made, but %s. Until that node learns of it, entries may be read or appended under the old name.", who),
	})
	return nil
}
