package admin

import (
	"context"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/login"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// This file has GRANT and REVOKE on objects, and the other statements that change the privileges on objects.

var grantKinds = map[sql.GrantTarget]rights.Kind{
	sql.GrantStreams: rights.Streams, sql.GrantSequences: rights.Sequences, sql.GrantFunctions: rights.Functions,
	sql.GrantTypes: rights.Types, sql.GrantSchemas: rights.Schemas, sql.GrantDatabases: rights.Databases,
}

// Grant runs GRANT and REVOKE on objects.
func Grant(ctx context.Context, s Session, stmt *sql.Grant) error {
	return statedGrant(s, stmt).change(ctx, s, func(e *rights.Edit) error {
		g, err := readGrant(e, stmt)
		if err != nil {
			return err
		}
		switch {
		case stmt.AllIn:
			err = checkSchemas(stmt.Names)
			g.AllStreams = g.Kind == rights.Streams
		case g.Kind == rights.Schemas:
			err = checkSchemas(stmt.Names)
		case g.Kind == rights.Databases:
			err = checkDatabases(s, stmt.Names)
		case g.Kind == rights.Streams:
			for _, n := range stmt.Streams {
				if hasVerifiers(n) {
					return pgerror.Unsupported("%s on %s", stmt.Tag(), n.Name).
						WithHint("Members of pg_read_all_data can read it.")
				}
				name, err := s.StreamName(stmt, n)
				if err != nil {
					return err
				}
				g.Streams = append(g.Streams, name)
			}
		case g.Kind == rights.Sequences:
			err = pgerror.Unsupported("%s on a sequence", stmt.Tag()).WithHint("Leave it out. A role that may INSERT into a table may use its counter.")
		default:
			err = pgerror.Unsupported("%s on a %s", stmt.Tag(), stmt.On)
		}
		if err != nil {
			return err
		}
		return e.Grant(g)
	})
}

// hasVerifiers reports whether a name refers to one of the system catalogs with password verifiers, on which a pooler's
// role usually gets a grant.
func hasVerifiers(n sql.Name) bool {
	return (n.Schema == "" || n.Schema == "pg_catalog") && (n.Name == "pg_shadow" || n.Name == "pg_authid")
}

// readGrant reads what GRANT, REVOKE and ALTER DEFAULT PRIVILEGES have in common.
func readGrant(e *rights.Edit, stmt *sql.Grant) (rights.Grant, error) {
	g := rights.Grant{Revoke: stmt.Revoke, Kind: grantKinds[stmt.On], Privileges: stmt.Privileges,
		To: roleNames(e, stmt.To), Option: stmt.Option, Cascade: stmt.Cascade}
	if stmt.GrantedBy != nil {
		g.GrantedBy = roleName(e, *stmt.GrantedBy)
	}
	switch {
	case g.Kind == 0:
		return g, pgerror.Unsupported("%s on this kind of object", stmt.Tag())
	case stmt.Columns:
		return g, pgerror.Unsupported("%s of columns", stmt.Tag())
	}
	return g, nil
}

// checkSchemas returns an error unless each name is the schema public. The rights on other schemas cannot change.
func checkSchemas(names []string) error {
	for _, name := range names {
		switch {
		case pgcatalog.SchemaOID(name) == 0:
			return pgerror.Newf(pgerrcode.InvalidSchemaName, "schema \"%s\" does not exist", name)
		case name != "public":
			return pgerror.Unsupported("a change of the rights on schema \"%s\"", name)
		}
	}
	return nil
}

// checkDatabases returns an error unless the names refer to this cluster's database. The alias postgres is refused on
// its own, because scripts that change the rights on that database expect the other databases to be unaffected.
func checkDatabases(s Session, names []string) error {
	own := s.Cluster().Database
	for _, name := range names {
		if !slices.Contains([]string{own, s.Database(), login.MaintenanceDatabase}, name) {
			return pgerror.Newf(pgerrcode.InvalidCatalogName, "database \"%s\" does not exist", name)
		}
	}
	if slices.Contains(names, login.MaintenanceDatabase) && !slices.Contains(names, own) {
		return pgerror.Unsupported("a change of the rights on database \"%s\"", login.MaintenanceDatabase).
			WithDetail("It is only another name of database \"%s\", and has no rights of its own.", own).
			WithHint("Name database \"%s\" to change the rights under both names, or leave the statement out.", own)
	}
	return nil
}

// AlterDefaults runs ALTER DEFAULT PRIVILEGES.
func AlterDefaults(ctx context.Context, s Session, stmt *sql.AlterDefaults) error {
	stated := statedRights{roles: slices.Concat(stmt.For, stmt.Grant.To),
		revokes: stmt.Grant.Revoke && !slices.Equal(stmt.For, stmt.Grant.To)}
	return stated.change(ctx, s, func(e *rights.Edit) error {
		if err := checkSchemas(stmt.Schemas); err != nil {
			return err
		}
		g, err := readGrant(e, stmt.Grant)
		if err != nil {
			return err
		}
		return e.AlterDefaults(rights.AlterDefaults{For: roleNames(e, stmt.For), Public: len(stmt.Schemas) > 0, Grant: g})
	})
}

// setOwner is ALTER STREAM … OWNER TO.
func setOwner(ctx context.Context, s Session, stmt *sql.AlterStream, to sql.Role) error {
	name := stmt.Stream.Name
	if stmt.Other != "" {
		if _, err := s.FindStream(ctx, stmt, stmt.Stream, 0); err != nil {
			return err
		}
		return pgerror.Newf(pgerrcode.WrongObjectType, "\"%s\" is not %s", name, stmt.Other).
			WithHint("Use ALTER TABLE to change the owner of a table or a stream.")
	}
	return statedOwner(to).change(ctx, s, func(e *rights.Edit) error { return e.SetOwner(name, roleName(e, to)) })
}

// AlterOwner runs ALTER SCHEMA and ALTER DATABASE … OWNER TO.
func AlterOwner(ctx context.Context, s Session, stmt *sql.AlterOwner) error {
	return statedOwner(stmt.To).change(ctx, s, func(e *rights.Edit) error {
		err := checkSchemas([]string{stmt.Name})
		if stmt.On == sql.GrantDatabases {
			err = checkDatabases(s, []string{stmt.Name})
		}
		if err != nil {
			return err
		}
		return e.SetOwnerOf(grantKinds[stmt.On], stmt.Name, roleName(e, stmt.To))
	})
}

// ReassignOwned runs REASSIGN OWNED.
func ReassignOwned(ctx context.Context, s Session, stmt *sql.ReassignOwned) error {
	return changeRights(ctx, s, true, func(e *rights.Edit) error {
		return e.ReassignOwned(roleNames(e, stmt.Roles), roleName(e, stmt.To))
	})
}

// DropOwned runs DROP OWNED. It checks all streams before it changes anything.
func DropOwned(ctx context.Context, s Session, stmt *sql.DropOwned) error {
	var streams []rights.Stream
	var roles []string
	leaders := newEviction(s, false)
	leaders.hint = dropByName
	defer leaders.End(ctx)
	err := changeRights(ctx, s, true, func(e *rights.Edit) (err error) {
		roles = roleNames(e, stmt.Roles)
		if streams, err = e.DropOwned(roles); err != nil {
			return err
		}
		known := s.Cluster().Catalog.Snapshot()
		if err := known.MayDropTogether(streams); err != nil && !stmt.Cascade {
			return err
		}
		return leaders.clear(ctx, withConsumers(known, streams))
	})
	for _, stream := range slices.Backward(streams) { // drop the consumers first
		if err != nil {
			break
		}
		err = leaders.dropOwned(ctx, stream, stmt.Cascade)
	}
	if err != nil {
		return err
	}
	return s.Cluster().Catalog.Pending.AwaitOwned(ctx, roles)
}
