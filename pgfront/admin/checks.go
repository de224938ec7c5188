package admin

import (
	"context"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/pgfront/rowrule"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgerror"
)

// readChecks gives a new stream its checks.
func readChecks(ctx context.Context, s Session, req *state.CreateRequest, defs []sql.CheckDef) error {
	for _, def := range defs {
		check, err := defineCheck(ctx, s, def, req.Name, req.Schema)
		if err != nil {
			return err
		}
		req.Schema.Checks = append(req.Schema.Checks, check)
		// Validate the schema after adding each check, so that a statement with too many checks fails early.
		if err := req.Schema.Check(); err != nil {
			return explainColumns("", engine.Named(err, req.Name))
		}
	}
	return nil
}

func defineCheck(ctx context.Context, s Session, def sql.CheckDef, stream string, schema *state.Schema) (state.Check, error) {
	if def.Name != "" && hasConstraint(stream, schema, def.Name) {
		return state.Check{}, errConstraintExists(stream, def.Name)
	}
	if err := checkStoredFunctions(ctx, s, def.Condition); err != nil {
		return state.Check{}, err
	}
	return rowrule.DefineCheck(s.Planner(), def, stream, schema)
}

func (e *columnsEdit) addCheck(ctx context.Context, def sql.CheckDef) error {
	check, err := defineCheck(ctx, e.session, def, e.stream, e.schema)
	if err != nil {
		return err
	}
	check.NotValid = def.NotValid
	e.schema.Checks = append(e.schema.Checks, check)
	return engine.Named(e.schema.Check(), e.stream)
}

// changeCheck is DROP CONSTRAINT or VALIDATE CONSTRAINT.
func (e *columnsEdit) changeCheck(a sql.ColumnAction) error {
	const missing = "constraint \"%s\" of relation \"%s\" does not exist"
	key, isKey := e.schema.KeyNamed(a.Name)
	switch i := e.schema.CheckIndex(a.Name); {
	case isKey && (key.Constraint == state.NotUnique) == a.Key.Index:
		return e.changeKey(key, a)
	case i < 0 && a.Name == e.schema.OwnKeyName(e.stream):
		return pgerror.Newf(pgerrcode.FeatureNotSupported, "cannot change \"%s\", the key of relation \"%s\"", a.Name, e.stream).
			WithHint("Create another table. " + hintCopyRows)
	case i < 0 && a.IfExists:
		e.notices = append(e.notices, pgerror.Newf(pgerrcode.SuccessfulCompletion, missing+", skipping", a.Name, e.stream))
	case i < 0:
		return pgerror.Newf(pgerrcode.UndefinedObject, missing, a.Name, e.stream)
	case a.Verb == sql.DropCheck:
		e.schema.Checks[i].Dropped = true
	default:
		if column, ok := maybeNotNullOf(e.schema.Checks[i]); ok && e.schema.Table {
			return e.setNotNull(column)
		}
		e.schema.Checks[i].NotValid = false
	}
	return nil
}
