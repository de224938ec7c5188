package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// DropStream runs DROP STREAM.
func DropStream(ctx context.Context, s Session, stmt *sql.DropStream) error {
	leaders := newEviction(s, stmt.Force)
	defer leaders.End(ctx)
	return dropStream(ctx, s, stmt, leaders)
}

func dropStream(ctx context.Context, s Session, stmt *sql.DropStream, leaders *eviction) error {
	name, err := s.StreamName(stmt, stmt.Stream)
	if err != nil {
		return skipMissingRelation(s, stmt.IfExists, stmt.Stream.Name, err)
	}
	var was state.Desc
	req := catalog.DropRequest{Ref: state.Ref{Name: name}, IfExists: stmt.IfExists, Cascade: stmt.Cascade}
	dropped, err := leaders.drop(ctx, req, func(d state.Desc) ([]state.Desc, error) {
		was = d
		return dropVictims(s, d, stmt.Cascade)
	})
	if err != nil {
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

// drop is catalog.Statements.Drop for a statement of a client. The parameter victims has the same meaning as
// commit.Removal.Victims.
func (e *eviction) drop(ctx context.Context, req catalog.DropRequest, victims func(state.Desc) ([]state.Desc, error)) (dropped bool, err error) {
	publish := func(guard catalog.Guard, id state.CommitID) (err error) {
		e.session.WillDrop(req.Ref)
		req.Guard, req.Commit = guard, id
		dropped, err = e.session.Statements().Drop(ctx, req)
		return err
	}
	err = e.remove(ctx, commit.Removal{Name: req.Ref, Cascade: req.Cascade, Victims: victims, Publish: publish})
	return dropped, err
}

// dropVictims returns what a DROP removes: the stream or consumer itself and, with cascade, the stream's consumers.
func dropVictims(s Session, d state.Desc, cascade bool) ([]state.Desc, error) {
	if err := s.MustOwn(d); err != nil {
		return nil, err
	}
	return lostWith(s.Snapshot(), d, cascade)
}

// lostWith is dropVictims without the check of ownership.
func lostWith(known *state.Snapshot, d state.Desc, cascade bool) ([]state.Desc, error) {
	if !cascade {
		return []state.Desc{d}, known.MayDropTogether([]rights.Stream{d.ForRights()})
	}
	return slices.AppendSeq([]state.Desc{d}, known.ConsumersOf(d.ID)), nil
}

// dropOwned drops one stream or consumer for DROP OWNED, unless it has been dropped, renamed or given away
// in the meantime.
func (e *eviction) dropOwned(ctx context.Context, owned rights.Stream, cascade bool) error {
	req := catalog.DropRequest{Ref: state.Ref{Name: owned.Name, Consumer: owned.Consumer}, IfExists: true, Cascade: cascade}
	_, err := e.drop(ctx, req, func(d state.Desc) ([]state.Desc, error) {
		if d.ID != owned.ID || d.Access.Owner != owned.Owner {
			return nil, req.ErrorOf("drop", engine.KindNoStream)
		}
		return lostWith(e.session.Snapshot(), d, cascade)
	})
	return err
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
