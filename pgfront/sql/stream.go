package sql

import "strings"

// streamVerbs are part of every grammar.
var streamVerbs = []Syntax{
	NewSyntax[CreateStream]("CREATE STREAM"),
	NewSyntax[CreateStream]("CREATE OR ALTER STREAM"),
	NewSyntax[AlterStream]("ALTER STREAM"),
	NewSyntax[DropStream]("DROP STREAM"),
	NewSyntax[CreateStream]("CREATE TABLE"),
	NewSyntax[CreateStream]("CREATE OR ALTER TABLE"),
	NewSyntax[AlterStream]("ALTER TABLE"),
	NewSyntax[DropTable]("DROP TABLE"),
	NewSyntax[ClaimStream]("CLAIM STREAM"),
	NewSyntax[RenewStream]("RENEW STREAM"),
	NewSyntax[ReleaseStream]("RELEASE STREAM"),
	NewSyntax[TrimStream]("TRIM STREAM"),
	NewSyntax[TailStream]("TAIL STREAM"),
}

func (s *RenewStream) Parse(p *Parser) {
	s.Stream = p.claimedName(s)
	if !OfConsumer(s) && p.Maybe("with") {
		s.Options = p.options(true)
	}
}

func (s *ReleaseStream) Parse(p *Parser) { s.Stream = p.claimedName(s) }

func (s *DropStream) Parse(p *Parser) {
	s.IfExists = p.Maybe("if", "exists")
	s.Stream = p.Name()
	if s.Cascade = p.Maybe("cascade"); !s.Cascade {
		p.Maybe("restrict")
	}
	s.Force = p.Maybe("force")
}

func (s *CreateStream) Parse(p *Parser) {
	s.OrAlter, s.IfNotExists = p.creationMode(&s.Source)
	s.Stream = p.Name()
	if s.tag == "CREATE TABLE" {
		s.parseTable(p)
		return
	}
	if p.at(p.next, '(') {
		p.columnDefs(s)
	}
	if p.Maybe("with") {
		s.Options = p.Options()
	}
}

// creationMode parses OR ALTER and IF NOT EXISTS. Like OR REPLACE in PostgreSQL, OR ALTER is not part of the command
// tag.
func (p *Parser) creationMode(src *Source) (orAlter, ifNotExists bool) {
	if noun, ok := strings.CutPrefix(src.tag, "CREATE OR ALTER "); ok {
		src.tag = "CREATE " + noun
		return true, false
	}
	return false, p.Maybe("if", "not", "exists")
}

// AlterAction is one of the types below.
type AlterAction interface{ alterAction() }

type (
	// SetOptions is SET (name = value, …). ALTER STREAM may add FORCE.
	SetOptions struct {
		Options []Option
		Force   bool
	}
	// ResetOptions is RESET (name, …). The options have no values.
	ResetOptions struct{ Options []Option }
	// RenameStream is RENAME TO t [FORCE]. ALTER CLUSTER has this action too, but without FORCE.
	RenameStream struct {
		To    string
		Force bool
	}
	// CancelMove is CANCEL: it takes back a change of the members.
	CancelMove struct{}
	// RecoverStream is RECOVER FROM n1, …: the stream goes on with these replicas alone.
	RecoverStream struct{ Nodes []string }
	// AbandonEntries is ABANDON ENTRIES a TO b [FORCE].
	AbandonEntries struct {
		First, Last string
		Force       bool
	}
	// SetOwner is OWNER TO r.
	SetOwner struct{ To Role }
	// AddColumns is ADD [COLUMN] name type, ADD ….
	AddColumns struct{ Columns []ColumnDef }
	// AlterColumns is a list of actions on columns. If all actions just add plain columns, the parser returns
	// AddColumns instead.
	AlterColumns struct{ Actions []ColumnAction }
	// RenameColumn is RENAME [COLUMN] a TO b.
	RenameColumn struct{ From, To string }
	// RenameConstraint is RENAME CONSTRAINT a TO b.
	RenameConstraint struct{ From, To string }
)

func (SetOptions) alterAction()       {}
func (ResetOptions) alterAction()     {}
func (RenameStream) alterAction()     {}
func (CancelMove) alterAction()       {}
func (RecoverStream) alterAction()    {}
func (SetOwner) alterAction()         {}
func (AddColumns) alterAction()       {}
func (AlterColumns) alterAction()     {}
func (RenameColumn) alterAction()     {}
func (RenameConstraint) alterAction() {}

func (AbandonEntries) alterAction() {}

func (s *AlterStream) Parse(p *Parser) {
	s.IfExists = p.Maybe("if", "exists")
	if s.tag == "ALTER TABLE" {
		s.parseTable(p)
		return
	}
	s.Stream = p.Name()
	s.Action = p.alterAction()
	if set, ok := s.Action.(SetOptions); ok {
		s.Action = SetOptions{Options: set.Options, Force: p.Maybe("force")}
	}
	switch next := p.peek(); {
	case s.Action != nil:
	case p.isWord(next, "add"), p.isWord(next, "drop"), p.isWord(next, "alter"), p.isWord(next, "validate"):
		s.Action = p.columnActions()
	case p.Maybe("abandon", "entries"):
		first := p.Number()
		p.Expect("to")
		s.Action = AbandonEntries{First: first, Last: p.Number(), Force: p.Maybe("force")}
	case p.Maybe("rename", "constraint"):
		s.Action = RenameConstraint(p.renameColumn())
	case p.Maybe("rename", "column"), p.Maybe("rename"):
		s.Action = p.renameColumn()
	default:
		p.Unexpected()
	}
}

func (p *Parser) renameColumn() RenameColumn {
	from := p.Identifier()
	p.Expect("to")
	return RenameColumn{From: from, To: p.Identifier()}
}

// alterAction reads an action that streams and consumers have in common. It returns nil if no such action follows.
func (p *Parser) alterAction() AlterAction {
	switch {
	case p.Maybe("cancel"):
		return CancelMove{}
	case p.Maybe("recover", "from"):
		return RecoverStream{Nodes: p.nodes()}
	case p.Maybe("set"):
		return SetOptions{Options: p.Options()}
	case p.Maybe("reset"):
		return ResetOptions{Options: p.OptionNames()}
	case p.Maybe("rename", "to"):
		return RenameStream{To: p.Identifier(), Force: p.Maybe("force")}
	case p.Maybe("owner", "to"):
		return SetOwner{To: p.role()}
	}
	return nil
}

// role reads the name of a role, or a word that stands for a role.
func (p *Parser) role() Role {
	switch {
	case p.Maybe("current_user"), p.Maybe("current_role"):
		return Role{As: RoleCurrent}
	case p.Maybe("session_user"):
		return Role{As: RoleSession}
	}
	return Role{Name: p.Identifier()}
}

func (s *ClaimStream) Parse(p *Parser) {
	s.Stream = p.claimedName(s)
	switch {
	case p.Maybe("nowait"):
		s.Mode = ClaimNoWait
	case p.Maybe("force"):
		s.Mode = ClaimForce
	default:
		p.Maybe("wait")
	}
	if p.Maybe("with") {
		s.Options = p.options(true)
	}
}

func (s *TrimStream) Parse(p *Parser) {
	s.Stream = p.Name()
	if s.Before = p.Maybe("before"); !s.Before {
		p.Expect("to")
	}
	s.To = p.valueOf(p.Expression("force"))
	s.Force = p.Maybe("force")
}

func (s *TailStream) Parse(p *Parser) {
	s.Stream = p.Name()
	if p.Maybe("from") {
		from := p.Value()
		s.From = &from
	}
	if p.Maybe("where") {
		s.Where = p.Expression()
	}
}
