package admin

import (
	"cmp"
	"context"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/commit"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/sql"
)

// renameStream carries out RENAME TO. ALTER TABLE sets keepsNames, so that the table's key and counter keep their
// names, as in PostgreSQL. With ALTER STREAM, default names follow the new name, so that a restored copy can replace
// its original.
func renameStream(ctx context.Context, s Session, name string, action sql.RenameStream, keepsNames bool) error {
	if err := checkNewNames(ctx, s, action.To, nil); err != nil {
		return err
	}
	return rename(ctx, s, catalog.AlterRequest{Name: name, KeepsNames: keepsNames}, action, func(d state.Desc) error {
		return mayRename(s, d)
	})
}

// mayRename returns an error unless the role may rename a stream, or one of the stream's indexes or its sequence.
func mayRename(s Session, d state.Desc) error {
	if err := s.MustOwn(d); err != nil {
		return err
	}
	_, err := s.MayCreate()
	return err
}

// rename renames the stream or the consumer that req names. The callback permitted checks that the role may do so.
func rename(ctx context.Context, s Session, req catalog.AlterRequest, action sql.RenameStream, permitted catalog.Guard) error {
	name := state.Ref{Name: req.Name, Consumer: req.Consumer}
	leaders := newEviction(s, action.Force)
	defer leaders.End(ctx)
	victims := func(d state.Desc) ([]state.Desc, error) {
		if err := permitted(d); err != nil || action.To == d.Name {
			return nil, err
		}
		known, next := s.Snapshot(), state.Ref{Name: action.To, Consumer: name.Consumer}
		if _, taken := known.Find(next); taken {
			return nil, next.ErrorOf("alter", engine.KindExists)
		}
		return []state.Desc{d}, cmp.Or(state.CheckName(action.To), known.MayRename(d))
	}
	return leaders.remove(ctx, commit.Removal{Name: name, Victims: victims, Publish: func(guard catalog.Guard, id state.CommitID) error {
		req.Rename, req.Guard, req.Commit = action.To, guard, id
		_, err := s.Statements().AlterStream(ctx, req)
		return err
	}})
}
