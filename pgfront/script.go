package pgfront

import "github.com/walle-log/walle/pgfront/sql"

// Effect says how a statement relates to its transaction.
type Effect uint8

const (
	Reads       Effect = iota // it changes at most its session
	Revocable                 // its changes are committed or rolled back with the transaction
	Irrevocable               // no rollback undoes it. Outside a block, it first commits the statements before it
	Controls                  // it begins or ends a transaction or a savepoint
)

// ScriptStatement is a statement of a script.
type ScriptStatement struct {
	Offset int // the byte of the script at which it begins
	Effect Effect
}

// ParseScript reads a script as a node would, for a program that has to know what becomes of each statement.
func ParseScript(script string) ([]ScriptStatement, error) {
	kinds := newStatementTable()
	parsed, err := sql.Parse(script, kinds.grammar()...)
	statements := make([]ScriptStatement, len(parsed))
	for i, stmt := range parsed {
		statements[i] = ScriptStatement{Offset: stmt.Offset(), Effect: kinds.effectOf(stmt)}
	}
	return statements, err
}

func (t statementTable) effectOf(stmt sql.Statement) Effect {
	switch stmt := stmt.(type) {
	case *sql.Begin, *sql.Commit, *sql.Rollback, *sql.Savepoint, *sql.ReleaseSavepoint, *sql.RollbackTo:
		return Controls
	case *sql.Execute: // only the session knows which statement that is
		return Revocable
	case *sql.Explain:
		if stmt.Analyze {
			return t.effectOf(stmt.Statement)
		}
	}
	switch k := t.kindOf(stmt); {
	case k.has(irrevocable):
		return Irrevocable
	case k.has(writes):
		return Revocable
	}
	return Reads
}
