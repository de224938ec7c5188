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

// renameStream carries out ALTER STREAM … RENAME TO.
func renameStream(ctx context.Context, s Session, name string, action sql.RenameStream) error {
	if err := checkNotIndexName(ctx, s, action.To); err != nil {
		return err
	}
	return rename(ctx, s, state.Ref{Name: name}, action, func(d state.Desc) error {
		err := s.MustOwn(d)
		if err == nil {
			_, err = s.MayCreate()
		}
		return err
	})
}

// rename gives another name to a stream or a consumer. permitted checks the role's right to that.
func rename(ctx context.Context, s Session, name state.Ref, action sql.RenameStream, permitted catalog.Guard) error {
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
		req := catalog.AlterRequest{Name: name.Name, Consumer: name.Consumer, Rename: action.To, Guard: guard, Commit: id}
		_, err := s.Statements().AlterStream(ctx, req)
		return err
	}})
}
