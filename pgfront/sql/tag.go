package sql

import "strings"

func (*Insert) Tag() string           { return "INSERT" }
func (*Select) Tag() string           { return "SELECT" }
func (*Explain) Tag() string          { return "EXPLAIN" }
func (*Copy) Tag() string             { return "COPY" }
func (*Commit) Tag() string           { return "COMMIT" }
func (*Rollback) Tag() string         { return "ROLLBACK" }
func (*Savepoint) Tag() string        { return "SAVEPOINT" }
func (*ReleaseSavepoint) Tag() string { return "RELEASE" }
func (*RollbackTo) Tag() string       { return "ROLLBACK" }
func (*Set) Tag() string              { return "SET" }
func (*SetTransaction) Tag() string   { return "SET" }
func (*Show) Tag() string             { return "SHOW" }
func (*Reset) Tag() string            { return "RESET" }
func (*SetConstraints) Tag() string   { return "SET CONSTRAINTS" }
func (d *Discard) Tag() string        { return "DISCARD " + d.Target }
func (*Prepare) Tag() string          { return "PREPARE" }
func (*Execute) Tag() string          { return "EXECUTE" }
func (*DeclareCursor) Tag() string    { return "DECLARE CURSOR" }
func (*Listen) Tag() string           { return "LISTEN" }
func (*Unlisten) Tag() string         { return "UNLISTEN" }
func (*Empty) Tag() string            { return "" }
func (*CreateRole) Tag() string       { return "CREATE ROLE" }
func (*AlterRole) Tag() string        { return "ALTER ROLE" }
func (*SetRoleDefault) Tag() string   { return "ALTER ROLE" }
func (*RenameRole) Tag() string       { return "ALTER ROLE" }
func (*DropRole) Tag() string         { return "DROP ROLE" }
func (*AlterDefaults) Tag() string    { return "ALTER DEFAULT PRIVILEGES" }
func (*ReassignOwned) Tag() string    { return "REASSIGN OWNED" }
func (*DropOwned) Tag() string        { return "DROP OWNED" }
func (u *Unsupported) Tag() string    { return u.What }

// Tag returns a tag with the word TABLE if the statement was written with that word.
func (a *AlterStream) Tag() string {
	if a.Table {
		return "ALTER TABLE"
	}
	return "ALTER STREAM"
}

// Tag is "ALTER SCHEMA" or "ALTER DATABASE".
func (a *AlterOwner) Tag() string { return "ALTER " + strings.ToUpper(string(a.On)) }

// Tag is "GRANT ROLE" or "REVOKE ROLE".
func (g *GrantRole) Tag() string {
	if g.Revoke {
		return "REVOKE ROLE"
	}
	return "GRANT ROLE"
}

// Tag is "GRANT" or "REVOKE".
func (g *Grant) Tag() string {
	if g.Revoke {
		return "REVOKE"
	}
	return "GRANT"
}

// Tag tells BEGIN and START TRANSACTION apart, as PostgreSQL does.
func (b *Begin) Tag() string {
	if b.start {
		return "START TRANSACTION"
	}
	return "BEGIN"
}

// Tag is "DEALLOCATE", or "DEALLOCATE ALL".
func (d *Deallocate) Tag() string {
	if d.All {
		return "DEALLOCATE ALL"
	}
	return "DEALLOCATE"
}

// Tag is "FETCH" or "MOVE".
func (f *Fetch) Tag() string {
	if f.Move {
		return "MOVE"
	}
	return "FETCH"
}

// Tag is "CLOSE CURSOR", or "CLOSE CURSOR ALL".
func (c *CloseCursor) Tag() string {
	if c.All {
		return "CLOSE CURSOR ALL"
	}
	return "CLOSE CURSOR"
}
