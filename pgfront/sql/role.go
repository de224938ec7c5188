package sql

import (
	"strings"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query/pgerror"
)

// Role is the name of a role in a statement, or a word that stands for one.
type Role struct {
	Name string // "public" stands for every role
	As   RoleWord
}

// RoleWord says which role is meant.
type RoleWord uint8

const (
	RoleNamed   RoleWord = iota
	RoleCurrent          // CURRENT_USER, CURRENT_ROLE
	RoleSession          // SESSION_USER
)

type (
	// CreateRole is CREATE ROLE, USER or GROUP.
	CreateRole struct {
		Source
		Role    string
		User    bool // the role may log in, unless an option says otherwise
		Options []RoleOption
	}
	// AlterRole is ALTER ROLE, USER or GROUP with options.
	AlterRole struct {
		Source
		Role    Role
		Drop    bool // the statement is ALTER GROUP … DROP USER, and the option lists the members
		Options []RoleOption
	}
	// SetRoleDefault is ALTER ROLE … SET or RESET.
	SetRoleDefault struct {
		Source
		Role     Role // a Role without a name stands for ALL
		Database string
		Set      Statement // *Set or *Reset
	}
	// RenameRole is ALTER ROLE … RENAME.
	RenameRole struct {
		Source
		Role, To string
	}
	// DropRole is DROP ROLE, USER or GROUP.
	DropRole struct {
		Source
		Roles    []Role
		IfExists bool
	}
	// GrantRole is GRANT role TO role, or REVOKE.
	GrantRole struct {
		Source
		Revoke    bool
		Roles     []string
		To        []Role
		Options   []Option // admin, inherit, set
		GrantedBy *Role
	}
	// Grant is GRANT … ON, or REVOKE.
	Grant struct {
		Source
		Revoke     bool
		On         GrantTarget
		AllIn      bool     // ON ALL … IN SCHEMA: Names has the schemas
		Streams    []Name   // used if the target is GrantStreams
		Names      []string // the names of objects other than streams
		Privileges []string // in lower case; an empty list means all privileges
		Columns    bool     // some privileges are limited to columns
		To         []Role
		Option     bool
		Cascade    bool
		GrantedBy  *Role
	}
	// AlterDefaults is ALTER DEFAULT PRIVILEGES.
	AlterDefaults struct {
		Source
		For     []Role
		Schemas []string
		Grant   *Grant // this Grant names no objects
	}
	// AlterOwner is ALTER SCHEMA or DATABASE … OWNER TO.
	AlterOwner struct {
		Source
		On   GrantTarget
		Name string
		To   Role
	}
	// ReassignOwned is REASSIGN OWNED.
	ReassignOwned struct {
		Source
		Roles []Role
		To    Role
	}
	// DropOwned is DROP OWNED.
	DropOwned struct {
		Source
		Roles   []Role
		Cascade bool
	}
)

// RoleOption is an option of CREATE and ALTER ROLE.
type RoleOption struct {
	Option
	Roles []Role // used by IN ROLE, ROLE and ADMIN
}

// GrantTarget is the kind of object that a GRANT applies to, as error messages name it.
type GrantTarget string

const (
	GrantStreams   GrantTarget = "table"
	GrantSequences GrantTarget = "sequence"
	GrantFunctions GrantTarget = "function"
	GrantTypes     GrantTarget = "type"
	GrantSchemas   GrantTarget = "schema"
	GrantDatabases GrantTarget = "database"
	GrantOthers    GrantTarget = "other" // a kind of object that WALLE does not have
)

var grantTargets = map[pg_query.ObjectType]GrantTarget{
	pg_query.ObjectType_OBJECT_TABLE: GrantStreams, pg_query.ObjectType_OBJECT_SEQUENCE: GrantSequences,
	pg_query.ObjectType_OBJECT_FUNCTION: GrantFunctions, pg_query.ObjectType_OBJECT_PROCEDURE: GrantFunctions, pg_query.ObjectType_OBJECT_ROUTINE: GrantFunctions,
	pg_query.ObjectType_OBJECT_TYPE: GrantTypes, pg_query.ObjectType_OBJECT_SCHEMA: GrantSchemas, pg_query.ObjectType_OBJECT_DATABASE: GrantDatabases,
}

// roles reads a statement about roles and rights. It returns nil for any other statement.
func (p piece) roles(src Source, node *pg_query.Node) (Statement, *pgerror.Error) {
	switch n := node.GetNode().(type) {
	case *pg_query.Node_CreateRoleStmt:
		user := n.CreateRoleStmt.GetStmtType() == pg_query.RoleStmtType_ROLESTMT_USER
		return &CreateRole{Source: src, Role: n.CreateRoleStmt.GetRole(), User: user, Options: roleOptions(n.CreateRoleStmt.GetOptions())}, nil
	case *pg_query.Node_AlterRoleStmt:
		drop := n.AlterRoleStmt.GetAction() < 0
		return &AlterRole{Source: src, Role: role(n.AlterRoleStmt.GetRole()), Drop: drop, Options: roleOptions(n.AlterRoleStmt.GetOptions())}, nil
	case *pg_query.Node_AlterRoleSetStmt:
		set := p.set(src, n.AlterRoleSetStmt.GetSetstmt())
		if isUnsupported(set) {
			return set, nil
		}
		return &SetRoleDefault{Source: src, Role: role(n.AlterRoleSetStmt.GetRole()), Database: n.AlterRoleSetStmt.GetDatabase(), Set: set}, nil
	case *pg_query.Node_DropRoleStmt:
		return &DropRole{Source: src, Roles: roleList(n.DropRoleStmt.GetRoles()), IfExists: n.DropRoleStmt.GetMissingOk()}, nil
	case *pg_query.Node_RenameStmt:
		if n.RenameStmt.GetRenameType() == pg_query.ObjectType_OBJECT_ROLE {
			return &RenameRole{Source: src, Role: n.RenameStmt.GetSubname(), To: n.RenameStmt.GetNewname()}, nil
		}
	case *pg_query.Node_GrantRoleStmt:
		return grantRole(src, n.GrantRoleStmt), nil
	case *pg_query.Node_GrantStmt:
		return p.grant(src, n.GrantStmt)
	case *pg_query.Node_AlterDefaultPrivilegesStmt:
		return p.alterDefaults(src, n.AlterDefaultPrivilegesStmt)
	case *pg_query.Node_ReassignOwnedStmt:
		return &ReassignOwned{Source: src, Roles: roleList(n.ReassignOwnedStmt.GetRoles()), To: role(n.ReassignOwnedStmt.GetNewrole())}, nil
	case *pg_query.Node_DropOwnedStmt:
		return &DropOwned{Source: src, Roles: roleList(n.DropOwnedStmt.GetRoles()),
			Cascade: n.DropOwnedStmt.GetBehavior() == pg_query.DropBehavior_DROP_CASCADE}, nil
	case *pg_query.Node_AlterOwnerStmt:
		on := grantTargets[n.AlterOwnerStmt.GetObjectType()]
		if on == GrantSchemas || on == GrantDatabases {
			return &AlterOwner{Source: src, On: on, Name: n.AlterOwnerStmt.GetObject().GetString_().GetSval(), To: role(n.AlterOwnerStmt.GetNewowner())}, nil
		}
	case *pg_query.Node_AlterTableStmt:
		return p.alterOwner(src, n.AlterTableStmt)
	}
	return nil, nil
}

// alterOwner reads ALTER FOREIGN TABLE s OWNER TO r and similar statements.
func (p piece) alterOwner(src Source, n *pg_query.AlterTableStmt) (Statement, *pgerror.Error) {
	cmds := n.GetCmds()
	if len(cmds) != 1 || cmds[0].GetAlterTableCmd().GetSubtype() != pg_query.AlterTableType_AT_ChangeOwner {
		return nil, nil
	}
	name, err := p.relation(n.GetRelation())
	to := role(cmds[0].GetAlterTableCmd().GetNewowner())
	return &AlterStream{Source: src, Stream: name, IfExists: n.GetMissingOk(), Action: SetOwner{To: to}, Table: true,
		Other: otherRelations[n.GetObjtype()]}, err
}

var otherRelations = map[pg_query.ObjectType]string{
	pg_query.ObjectType_OBJECT_VIEW: "a view", pg_query.ObjectType_OBJECT_MATVIEW: "a materialized view",
	pg_query.ObjectType_OBJECT_SEQUENCE: "a sequence", pg_query.ObjectType_OBJECT_INDEX: "an index",
}

func role(n *pg_query.RoleSpec) Role {
	switch n.GetRoletype() {
	case pg_query.RoleSpecType_ROLESPEC_CURRENT_ROLE, pg_query.RoleSpecType_ROLESPEC_CURRENT_USER:
		return Role{As: RoleCurrent}
	case pg_query.RoleSpecType_ROLESPEC_SESSION_USER:
		return Role{As: RoleSession}
	case pg_query.RoleSpecType_ROLESPEC_PUBLIC:
		return Role{Name: "public"}
	}
	return Role{Name: n.GetRolename()}
}

func maybeRole(n *pg_query.RoleSpec) *Role {
	if n == nil {
		return nil
	}
	r := role(n)
	return &r
}

func roleList(nodes []*pg_query.Node) (list []Role) {
	for _, n := range nodes {
		list = append(list, role(n.GetRoleSpec()))
	}
	return list
}

func roleOptions(nodes []*pg_query.Node) (list []RoleOption) {
	for i, o := range options(nodes) {
		option := RoleOption{Option: o}
		if o.Kind == OptionList {
			option.List = nil
			option.Roles = roleList(nodes[i].GetDefElem().GetArg().GetList().GetItems())
		}
		list = append(list, option)
	}
	return list
}

func grantRole(src Source, n *pg_query.GrantRoleStmt) *GrantRole {
	g := &GrantRole{Source: src, Revoke: !n.GetIsGrant(), To: roleList(n.GetGranteeRoles()), Options: options(n.GetOpt()), GrantedBy: maybeRole(n.GetGrantor())}
	for _, r := range n.GetGrantedRoles() {
		g.Roles = append(g.Roles, r.GetAccessPriv().GetPrivName())
	}
	return g
}

func (p piece) grant(src Source, n *pg_query.GrantStmt) (*Grant, *pgerror.Error) {
	g := &Grant{
		Source: src, Revoke: !n.GetIsGrant(), On: grantTargets[n.GetObjtype()], AllIn: n.GetTargtype() == pg_query.GrantTargetType_ACL_TARGET_ALL_IN_SCHEMA,
		To: roleList(n.GetGrantees()), Option: n.GetGrantOption(), Cascade: n.GetBehavior() == pg_query.DropBehavior_DROP_CASCADE, GrantedBy: maybeRole(n.GetGrantor()),
	}
	if g.On == "" {
		g.On = GrantOthers
	}
	for _, o := range n.GetObjects() {
		if relation := o.GetRangeVar(); relation != nil {
			name, err := p.relation(relation)
			if err != nil {
				return nil, err
			}
			g.Streams = append(g.Streams, name)
		} else {
			g.Names = append(g.Names, o.GetString_().GetSval())
		}
	}
	for _, node := range n.GetPrivileges() {
		priv := node.GetAccessPriv()
		g.Columns = g.Columns || len(priv.GetCols()) > 0
		if priv.GetPrivName() != "" { // a privilege without a name is ALL (columns)
			g.Privileges = append(g.Privileges, priv.GetPrivName())
		}
	}
	return g, nil
}

func (p piece) alterDefaults(src Source, n *pg_query.AlterDefaultPrivilegesStmt) (Statement, *pgerror.Error) {
	grant, err := p.grant(src, n.GetAction())
	if err != nil {
		return nil, err
	}
	s := &AlterDefaults{Source: src, Grant: grant}
	for _, node := range n.GetOptions() {
		items := node.GetDefElem().GetArg().GetList().GetItems()
		if node.GetDefElem().GetDefname() == "roles" {
			s.For = roleList(items)
			continue
		}
		for _, item := range items {
			s.Schemas = append(s.Schemas, item.GetString_().GetSval())
		}
	}
	return s, nil
}

// tablesForStreams replaces the word STREAM with TABLE in GRANT, REVOKE and ALTER DEFAULT PRIVILEGES, because
// PostgreSQL's parser would take STREAM for a name. The given text is the piece's text, starting at its base.
func (p piece) tablesForStreams(text string) string {
	defaults := p.isWord(p.tokens[0], "alter") && len(p.tokens) > 1 && p.isWord(p.tokens[1], "default")
	on := p.find("on")
	if on < 0 || !defaults && !p.isWord(p.tokens[0], "grant") && !p.isWord(p.tokens[0], "revoke") {
		return text
	}
	next := on + 1
	all := next < len(p.tokens) && p.isWord(p.tokens[next], "all")
	if all {
		next++
	}
	if next+1 >= len(p.tokens) {
		return text
	}
	t, follows := p.tokens[next], p.tokens[next+1]
	named := (follows.kind == tokenWord || follows.kind == tokenQuoted) && !p.isWord(follows, "to") && !p.isWord(follows, "from")
	word := ""
	switch {
	case p.isWord(t, "stream") && !all && !defaults && named:
		word = "TABLE "
	case p.isWord(t, "streams") && (all || defaults):
		word = "TABLES "
	default:
		return text
	}
	return text[:t.start-p.base] + word + text[t.end-p.base:]
}

// hasPassword reports whether the piece may have a password in it.
func (p piece) hasPassword() bool {
	if len(p.tokens) < 4 || !p.isWord(p.tokens[0], "create") && !p.isWord(p.tokens[0], "alter") {
		return false
	}
	if !p.isWord(p.tokens[1], "role") && !p.isWord(p.tokens[1], "user") && !p.isWord(p.tokens[1], "group") {
		return false
	}
	return p.find("password") > 0
}

// withoutPassword returns the piece's text for logs and catalogs, with every quoted text after the role's name
// masked.
func (p piece) withoutPassword() string {
	var b strings.Builder
	at := p.tokens[0].start
	for _, t := range p.tokens[3:] {
		if t.kind == tokenString || t.kind == tokenQuoted {
			b.WriteString(p.query[at:t.start] + "'********'")
			at = t.end
		}
	}
	b.WriteString(p.query[at:p.tokens[len(p.tokens)-1].end])
	return b.String()
}
