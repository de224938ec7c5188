package sql

import "strings"

// consumerVerbs are part of every grammar. A consumer is claimed, renewed and released with the statements of a stream.
var consumerVerbs = []Syntax{
	NewSyntax[CreateConsumer]("CREATE CONSUMER"),
	NewSyntax[CreateConsumer]("CREATE OR ALTER CONSUMER"),
	NewSyntax[AlterConsumer]("ALTER CONSUMER"),
	NewSyntax[DropConsumer]("DROP CONSUMER"),
	NewSyntax[Receive]("RECEIVE"),
	NewSyntax[Receipts]("ACK CONSUMER").afterName("receipts"),
	NewSyntax[Receipts]("RENEW CONSUMER").afterName("receipts"),
	NewSyntax[Receipts]("RETRY CONSUMER").afterName("receipts"),
	NewSyntax[Receipts]("POSTPONE CONSUMER"),
	NewSyntax[Receipts]("PARK CONSUMER"),
	NewSyntax[Control]("RETRY CONSUMER"),
	NewSyntax[Control]("SKIP CONSUMER"),
	NewSyntax[GrantConsumer]("GRANT USAGE ON CONSUMER"),
	NewSyntax[GrantConsumer]("REVOKE USAGE ON CONSUMER"),
	NewSyntax[AckConsumer]("ACK CONSUMER"),
	NewSyntax[ClaimStream]("CLAIM CONSUMER"),
	NewSyntax[RenewStream]("RENEW CONSUMER"),
	NewSyntax[ReleaseStream]("RELEASE CONSUMER"),
}

// OfConsumer reports whether a statement names a consumer, and not a stream.
func OfConsumer(stmt Statement) bool { return strings.HasSuffix(stmt.Tag(), " CONSUMER") }

// claimedName reads the name after CLAIM, RENEW or RELEASE. The name of a consumer has no schema.
func (p *Parser) claimedName(stmt Statement) Name {
	if OfConsumer(stmt) {
		return Name{Location: p.peek().start - p.base, Name: p.Identifier()}
	}
	return p.Name()
}

// CreateConsumer is CREATE CONSUMER [IF NOT EXISTS] c ON s [FROM …] [WITH (…)] [WHERE …].
type CreateConsumer struct {
	Source
	Consumer    string
	IfNotExists bool
	OrAlter     bool // CREATE OR ALTER, which excludes IfNotExists
	Stream      Name
	From        Start
	Options     []Option
	Filter      *Filter // nil without WHERE
}

// Start is FROM n or FROM END. The zero value stands for the first entry that is kept.
type Start struct {
	Entry *Value
	End   bool
}

// AlterConsumer is ALTER CONSUMER [IF EXISTS] c followed by RestartConsumer, ConfirmConsumer, or an action of ALTER
// STREAM that is not about columns. PAUSE and RESUME set the option paused.
type AlterConsumer struct {
	Source
	Consumer string
	IfExists bool
	Action   AlterAction
}

// RestartConsumer is RESTART [FROM …].
type RestartConsumer struct{ From Start }

func (RestartConsumer) alterAction() {}

// ConfirmConsumer is CONFIRM.
type ConfirmConsumer struct{}

func (ConfirmConsumer) alterAction() {}

// GrantConsumer is GRANT USAGE ON CONSUMER c TO role, …, or REVOKE … FROM role, ….
type GrantConsumer struct {
	Source
	Consumer string
	Revoke   bool
	Roles    []Role
}

// DropConsumer is DROP CONSUMER [IF EXISTS] c [FORCE].
type DropConsumer struct {
	Source
	Consumer string
	IfExists bool
	Force    bool
}

// AckConsumer is ACK CONSUMER c TO n.
type AckConsumer struct {
	Source
	Consumer string
	To       Value
}

func (s *CreateConsumer) Parse(p *Parser) {
	s.OrAlter, s.IfNotExists = p.creationMode(&s.Source)
	s.Consumer = p.Identifier()
	p.Expect("on")
	s.Stream, s.From = p.Name(), p.start()
	if p.Maybe("with") {
		s.Options = p.Options()
	}
	if p.Maybe("where") {
		s.Filter = p.filter()
	}
}

func (s *AlterConsumer) Parse(p *Parser) {
	s.IfExists = p.Maybe("if", "exists")
	s.Consumer = p.Identifier()
	switch {
	case p.Maybe("restart"):
		s.Action = RestartConsumer{From: p.start()}
	case p.Maybe("confirm"):
		s.Action = ConfirmConsumer{}
	case p.Maybe("pause"):
		s.Action = SetOptions{Options: []Option{{Name: "paused", Kind: OptionBool, Value: "true"}}}
	case p.Maybe("resume"):
		s.Action = ResetOptions{Options: []Option{{Name: "paused"}}}
	default:
		if s.Action = p.alterAction(); s.Action == nil {
			p.Unexpected()
		}
	}
}

func (s *GrantConsumer) Parse(p *Parser) {
	s.tag, _, _ = strings.Cut(s.tag, " ")
	s.Consumer, s.Revoke = p.Identifier(), s.tag == "REVOKE"
	if s.Revoke {
		p.Expect("from")
	} else {
		p.Expect("to")
	}
	for more := true; more && p.err == nil; more = p.maybePunct(',') {
		s.Roles = append(s.Roles, p.role())
	}
}

func (s *DropConsumer) Parse(p *Parser) {
	s.IfExists = p.Maybe("if", "exists")
	s.Consumer, s.Force = p.Identifier(), p.Maybe("force")
}

func (s *AckConsumer) Parse(p *Parser) {
	s.Consumer = p.Identifier()
	p.Expect("to")
	s.To = p.Value()
}

func (p *Parser) start() Start {
	switch {
	case p.Maybe("from", "end"):
		return Start{End: true}
	case p.Maybe("from"):
		return Start{Entry: new(p.Value())}
	}
	return Start{}
}

func (s *CreateConsumer) Object() string { return s.Consumer }
func (s *AlterConsumer) Object() string  { return s.Consumer }
func (s *GrantConsumer) Object() string  { return s.Consumer }
func (s *DropConsumer) Object() string   { return s.Consumer }
func (s *AckConsumer) Object() string    { return s.Consumer }
