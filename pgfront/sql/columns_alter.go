package sql

import pg_query "github.com/pganalyze/pg_query_go/v5"

// ColumnVerb says what a ColumnAction does.
type ColumnVerb uint8

// The verbs are listed in the order in which PostgreSQL carries out the actions of one statement. The first four
// share one pass.
const (
	DropColumn ColumnVerb = iota
	DropCheck
	DropNotNull
	DropDefault
	SetType
	AddColumn
	SetNotNull
	SetDefault
	AddKey
	AddCheck
	ValidateCheck
)

// ColumnAction is one action of AlterColumns. Its ColumnDef has the name of the column or the check, and any other
// parts that the verb needs.
type ColumnAction struct {
	Verb ColumnVerb
	ColumnDef
	IfExists bool               // used by DropColumn and DropCheck
	Cascade  bool               // used by DropCheck
	Check    CheckDef           // used by AddCheck
	Key      UniqueKey          // used by AddKey, and by a DropCheck that stands for DROP INDEX, which sets Key.Index
	Using    *pg_query.TypeName // used by SetType: the type in USING name::type, or nil
}

// Pass returns the pass in which an action is carried out. Lower passes run first.
func (a ColumnAction) Pass() int { return int(max(a.Verb, DropDefault)) }

// columnActions reads a list of ADD, DROP and ALTER [COLUMN] …, as in ALTER TABLE.
func (p *Parser) columnActions() AlterAction {
	at := p.peek().start - p.base
	var all AlterColumns
	var added AddColumns
	for _, node := range p.asTableStatement("ALTER TABLE t ", len(p.tokens)).GetAlterTableStmt().GetCmds() {
		a, keys := p.columnAction(node.GetAlterTableCmd(), at)
		all.Actions = append(all.Actions, a)
		generated := a.Counter != nil || (a.Default != nil && !IsConstant(a.Default))
		lacksValue := a.NotNull && !IsConstant(a.Default) // existing rows would violate NOT NULL
		if a.Verb == AddColumn && !generated && !lacksValue {
			added.Columns = append(added.Columns, a.ColumnDef)
		}
		for _, key := range keys {
			all.Actions = append(all.Actions, ColumnAction{Verb: AddKey, ColumnDef: ColumnDef{Name: a.Name}, Key: key})
		}
		for _, check := range checksOf(node.GetAlterTableCmd().GetDef().GetColumnDef().GetConstraints()...) {
			all.Actions = append(all.Actions, ColumnAction{Verb: AddCheck, ColumnDef: ColumnDef{Name: a.Name}, Check: check})
		}
	}
	if len(added.Columns) == len(all.Actions) {
		return added
	}
	return all
}

// columnAction converts one action of ALTER TABLE. It also returns the keys that a new column declares.
func (p *Parser) columnAction(cmd *pg_query.AlterTableCmd, at int32) (a ColumnAction, keys []UniqueKey) {
	a.Name = cmd.GetName()
	switch def := cmd.GetDef().GetColumnDef(); cmd.GetSubtype() {
	case pg_query.AlterTableType_AT_AddColumn:
		a.ColumnDef, keys = p.columnDef(def)
		a.Verb, a.IfNotExists = AddColumn, cmd.GetMissingOk()
	case pg_query.AlterTableType_AT_DropColumn:
		a.Verb, a.IfExists = DropColumn, cmd.GetMissingOk()
	case pg_query.AlterTableType_AT_DropNotNull:
		a.Verb = DropNotNull
	case pg_query.AlterTableType_AT_SetNotNull:
		a.Verb = SetNotNull
	case pg_query.AlterTableType_AT_ColumnDefault:
		a.Verb = DropDefault
		if cmd.GetDef() != nil {
			a.Verb, a.Default = SetDefault, cmd.GetDef()
		}
	case pg_query.AlterTableType_AT_AlterColumnType:
		p.refuseColumnOptions(def)
		if name, _ := simpleType(def.GetTypeName()); serialTypes[name] != "" {
			p.refuse("a change to type "+name, "Use "+serialTypes[name]+". A counter goes as far as the type of its column.", at)
		}
		a.Verb, a.Type, a.Collated = SetType, def.GetTypeName(), def.GetCollClause() != nil
		a.Using = p.usingCast(def.GetRawDefault(), a.Name, at)
	case pg_query.AlterTableType_AT_AddConstraint:
		if checks := checksOf(cmd.GetDef()); checks != nil {
			a.Verb, a.Check = AddCheck, checks[0]
		} else if c := cmd.GetDef().GetConstraint(); isUnique(c) {
			a.Verb, a.Key = AddKey, p.uniqueKey(c, "")
		} else {
			p.refuseConstraint(cmd.GetDef().GetConstraint())
		}
	case pg_query.AlterTableType_AT_DropConstraint:
		a.Verb, a.IfExists, a.Cascade = DropCheck, cmd.GetMissingOk(), cmd.GetBehavior() == pg_query.DropBehavior_DROP_CASCADE
	case pg_query.AlterTableType_AT_ValidateConstraint:
		a.Verb = ValidateCheck
	case pg_query.AlterTableType_AT_AddIdentity, pg_query.AlterTableType_AT_SetIdentity, pg_query.AlterTableType_AT_DropIdentity:
		p.refuse("a change of an identity", hintFor("ALTER SEQUENCE"), at)
	default:
		p.refuse("this list of actions", "One statement can add and drop columns and constraints, and alter types, defaults and NOT NULL.", at)
	}
	return a, keys
}

// usingCast accepts the USING clause that migration tools write, which is either the column itself or a cast of the
// column. It returns the type of the cast, or nil.
func (p *Parser) usingCast(using *pg_query.Node, column string, at int32) *pg_query.TypeName {
	cast := using.GetTypeCast()
	if cast != nil {
		using = cast.GetArg()
	}
	names := using.GetColumnRef().GetFields()
	if using != nil && (len(names) != 1 || names[0].GetString_().GetSval() != column) {
		p.refuse("USING with an expression", "Entries never change. Add another column, and drop this one.", at)
	}
	return cast.GetTypeName()
}
