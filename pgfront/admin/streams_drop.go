package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// DropStream runs DROP STREAM.
func DropStream(ctx context.Context, s Session, stmt *sql.DropStream) error {
	leaders := newEviction(s, stmt.Force)
	defer leaders.end(ctx)
	return dropStream(ctx, s, stmt, leaders)
}

func dropStream(ctx context.Context, s Session, stmt *sql.DropStream, leaders *eviction) error {
	name, err := s.StreamName(stmt, stmt.Stream)
	if err != nil {
		return skipMissingRelation(s, stmt.IfExists, stmt.Stream.Name, err)
	}
	var was state.Desc
	req := catalog.DropRequest{Ref: state.Ref{Name: name}, IfExists: stmt.IfExists, Cascade: stmt.Cascade}
	req.Guard, err = leaders.guard(ctx, req.Ref, func(d state.Desc) ([]state.Desc, error) {
		was = d
		s.Draft().noteForce(d, leaders.force)
		return dropVictims(s, stmt.Cascade)(d)
	})
	if err != nil {
		return err
	}
	s.WillDrop(req.Ref)
	dropped, err := s.Statements().Drop(ctx, req)
	if err = leaders.judge(err); err != nil {
		return err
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

// dropVictims finds the victims of a DROP: the stream or consumer itself, and with cascade a stream's consumers.
func dropVictims(s Session, cascade bool) victims {
	return func(d state.Desc) ([]state.Desc, error) {
		if err := s.MustOwn(d); err != nil {
			return nil, err
		}
		known := s.Snapshot()
		if !cascade {
			return []state.Desc{d}, known.MayDropTogether([]rights.Stream{d.ForRights()})
		}
		return slices.AppendSeq([]state.Desc{d}, known.ConsumersOf(d.ID)), nil
	}
}

// withConsumers describes the listed streams and consumers, and the consumers of those streams.
func withConsumers(known *state.Snapshot, list []rights.Stream) (all []state.Desc) {
	for _, listed := range list {
		if d, exists := known.StreamByID(listed.ID); exists {
			all = slices.AppendSeq(append(all, d), known.ConsumersOf(d.ID))
		}
	}
	return all
}

// dropByName is the hint of an eviction whose statement has no FORCE.
func dropByName(d state.Desc) string {
	if d.Consumer != nil {
		return fmt.Sprintf("first use DROP CONSUMER %s FORCE", quote.Name(d.Name))
	}
	return fmt.Sprintf("first use DROP STREAM %s CASCADE FORCE", quote.Name(d.Name))
}
