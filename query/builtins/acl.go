package builtins

import (
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// Functions on roles and access control lists.

func userByID(c *Call, v Value) (Value, error) {
	if name, ok := c.Catalog.RoleName(OID(v.Int())); ok {
		return datum.String(name), nil
	}
	return datum.String("unknown (OID=" + strconv.FormatInt(v.Int(), 10) + ")"), nil
}

// aclExplode returns a row for each privilege in a list, with its grantor and its grantee.
func aclExplode(c *Call, v []Value) (SetRows, error) {
	var rows [][]Value
	for _, e := range v[0].Array().Elems {
		if e.IsNull() {
			return nil, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "ACL arrays must not contain null values")
		}
		item, ok := c.Catalog.ACLItem(e.Str())
		if !ok {
			return nil, pgerror.Newf(pgerrcode.InvalidTextRepresentation, "invalid aclitem: \"%s\"", e.Str())
		}
		for p := range item.Privileges.Each {
			rows = append(rows, []Value{datum.Int(int64(item.Grantor)), datum.Int(int64(item.Grantee)), datum.String(p.String()), datum.Bool(item.Grantable&p != 0)})
		}
	}
	return tableRows(rows), nil
}

// aclDefault is acldefault(type, owner).
func aclDefault(c *Call, kind, owner Value) (Value, error) {
	k, known := map[string]rights.Kind{
		"r": rights.Streams, "s": rights.Sequences, "f": rights.Functions, "T": rights.Types, "n": rights.Schemas, "d": rights.Databases,
	}[kind.Str()]
	if !known {
		return Value{}, nil // there are no objects of that kind here
	}
	return c.Catalog.ACL(rights.DefaultACL(k, rights.OID(owner.Int()))), nil
}

// privilege implements has_table_privilege and similar functions. Their arguments are ([role,] object, [column,]
// privileges).
func privilege(p *pgdata.Proc) FnN {
	word, _ := strings.CutSuffix(strings.TrimPrefix(p.Name, "has_"), "_privilege")
	kind := map[string]OID{
		"table": datum.RegclassOID, "column": datum.RegclassOID, "any_column": datum.RegclassOID, "sequence": datum.RegclassOID,
		"function": datum.RegprocedureOID, "schema": datum.RegnamespaceOID, "type": datum.RegtypeOID,
	}[word]
	at := len(p.Args) - 2 // the object stands before the privilege, and the column between them
	if word == "column" {
		at--
	}
	named := OID(p.Args[at]) == datum.TextOID
	return func(c *Call, v []Value) (Value, error) {
		actor, err := actorOf(c, v[:at])
		if err != nil {
			return Value{}, err
		}
		object := OID(v[at].Int())
		if named {
			if object, err = namedObject(c, kind, v[at].Str()); err != nil {
				return Value{}, err
			}
		}
		asked := v[len(v)-1].Str()
		if word == "sequence" { // the privileges on a counter are those on its table
			object, asked = pgcatalog.StreamOID(object), strings.ReplaceAll(strings.ToUpper(asked), "USAGE", "INSERT")
		}
		access, of, known := c.Catalog.AccessTo(kind, word == "database", object)
		switch {
		case of == 0: // every role may use types, functions and similar objects
			return datum.Bool(true), nil
		case !known:
			return Value{}, nil
		}
		return hasPrivilege(actor, of, &access, asked)
	}
}

// namedObject finds the OID of an object by its name. It returns 0 if objects of that kind have no OIDs in WALLE.
func namedObject(c *Call, kind OID, name string) (OID, error) {
	if kind == 0 {
		return 0, nil
	}
	return c.Catalog.ObjectOID(kind, name)
}

// actorOf returns the role that a privilege function asks about: the role argument if there is one, and otherwise the
// session's role.
func actorOf(c *Call, role []Value) (*rights.Actor, error) {
	s, as := c.Catalog.Rights()
	switch {
	case len(role) == 0:
	case role[0].Kind() == datum.KindString && role[0].Str() == "public":
		as = rights.Public
	case role[0].Kind() == datum.KindString:
		r, ok := s.ByName(role[0].Str())
		if !ok {
			return nil, pgerror.Newf(pgerrcode.UndefinedObject, "role \"%s\" does not exist", role[0].Str())
		}
		as = r.OID
	default:
		as = rights.OID(role[0].Int())
	}
	if a, ok := s.Actor(as); ok {
		return a, nil
	}
	return s.Nobody(), nil
}

// hasPrivilege reports whether a role has any privilege of a comma-separated list.
func hasPrivilege(a *rights.Actor, kind rights.Kind, on *rights.Access, list string) (Value, error) {
	has := false
	for one := range strings.SplitSeq(list, ",") {
		one = strings.TrimSpace(one)
		name, option := strings.CutSuffix(strings.ToUpper(one), " WITH GRANT OPTION")
		p, ok := rights.PrivilegeNamed(name)
		if !ok || p&kind.All() == 0 {
			return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "unrecognized privilege type: \"%s\"", one)
		}
		has = has || option && a.MayGrant(kind, on, p) || !option && a.May(kind, on, p)
	}
	return datum.Bool(has), nil
}

// hasRole implements pg_has_role([role,] role, privileges). MEMBER asks whether the first role may SET ROLE to the
// second. USAGE asks whether it has the second role's privileges without SET ROLE.
func hasRole(p *pgdata.Proc) FnN {
	at := len(p.Args) - 2
	return func(c *Call, v []Value) (Value, error) {
		actor, err := actorOf(c, v[:at])
		if err != nil {
			return Value{}, err
		}
		of, err := actorOf(c, v[at:at+1])
		if err != nil {
			return Value{}, err
		}
		for one := range strings.SplitSeq(v[at+1].Str(), ",") {
			switch one = strings.ToUpper(strings.TrimSpace(one)); one {
			case "USAGE":
				if actor.Has(of.Role.OID) {
					return datum.Bool(true), nil
				}
			case "MEMBER":
				if actor.Is(of.Role.OID) {
					return datum.Bool(true), nil
				}
			case "USAGE WITH GRANT OPTION", "USAGE WITH ADMIN OPTION", "MEMBER WITH GRANT OPTION", "MEMBER WITH ADMIN OPTION":
				if actor.MayGrantRole(of.Role.OID) {
					return datum.Bool(true), nil
				}
			default:
				return Value{}, pgerror.Newf(pgerrcode.InvalidParameterValue, "unrecognized privilege type: \"%s\"", one)
			}
		}
		return datum.Bool(false), nil
	}
}
