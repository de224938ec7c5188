package sql

import "strings"

// Receive is RECEIVE [column, …] FROM c [LIMIT n] [WAIT t] [PROCESS name].
type Receive struct {
	Source
	Consumer    string
	Columns     []ReceivedColumn // nil if the statement names no columns
	Limit, Wait *Value
	Process     *Value
}

// ReceivedColumn is *, or [delivery.]name [AS label].
type ReceivedColumn struct {
	Name, Label string // Name is "" for *
	OfDelivery  bool
	Location    int32
}

// Receipts is ACK, RENEW, RETRY, POSTPONE or PARK CONSUMER c RECEIPTS r. RETRY and POSTPONE have [AFTER t], and RETRY
// and PARK have [ERROR e].
type Receipts struct {
	Source
	Consumer     string
	Receipts     *Value
	After, Error *Value
}

// Control is RETRY CONSUMER c { PARKED | DELAYED } { ALL | ids }, or
// SKIP CONSUMER c { PARKED { ALL | ids } | ENTRIES ids [INCLUDING RUNNING] | TRIMMED }.
type Control struct {
	Source
	Consumer string
	Which    string // the keyword after the name, in upper case
	Entries  *Value // nil for ALL and TRIMMED
	Running  bool
}

func (p *Parser) receivedColumn() ReceivedColumn {
	c := ReceivedColumn{Location: p.peek().start - p.base}
	if p.maybePunct('*') {
		return c
	}
	if c.Name = p.Identifier(); c.Name == "delivery" && p.maybePunct('.') {
		c.Name, c.OfDelivery = p.Identifier(), true
	}
	if p.Maybe("as") {
		c.Label = p.Identifier()
	}
	return c
}

func (s *Receive) Parse(p *Parser) {
	for more := !p.isWord(p.peek(), "from"); more && p.err == nil; more = p.maybePunct(',') {
		s.Columns = append(s.Columns, p.receivedColumn())
	}
	p.Expect("from")
	s.Consumer = p.Identifier()
	s.Limit, s.Wait = p.clause("limit", "wait", "process"), p.clause("wait", "limit", "process")
	s.Process = p.clause("process", "limit", "wait")
}

func (s *Receipts) Parse(p *Parser) {
	s.Consumer = p.Identifier()
	if s.Receipts = p.clause("receipts", "after", "error"); s.Receipts == nil {
		p.Unexpected()
	}
	retry := s.Tag() == "RETRY CONSUMER"
	if retry || s.Tag() == "POSTPONE CONSUMER" {
		s.After = p.clause("after", "error")
	}
	if retry || s.Tag() == "PARK CONSUMER" {
		s.Error = p.clause("error", "after")
	}
}

func (s *Control) Parse(p *Parser) {
	s.Consumer, s.Which = p.Identifier(), strings.ToUpper(p.text(p.peek()))
	switch skip := s.Tag() == "SKIP CONSUMER"; {
	case skip && p.Maybe("trimmed"), p.Maybe("parked", "all"), !skip && p.Maybe("delayed", "all"):
	case skip && p.Maybe("entries"):
		s.Entries = new(p.valueOf(p.Expression("including")))
		s.Running = p.Maybe("including", "running")
	case p.Maybe("parked"), !skip && p.Maybe("delayed"):
		s.Entries = new(p.Value())
	default:
		p.Unexpected()
	}
}

// clause reads a keyword and the expression after it, which stops before any of the given end words. It returns nil if
// the keyword is absent.
func (p *Parser) clause(keyword string, ends ...string) *Value {
	if !p.Maybe(keyword) {
		return nil
	}
	return new(p.valueOf(p.Expression(ends...)))
}

func (s *Receive) Object() string  { return s.Consumer }
func (s *Receipts) Object() string { return s.Consumer }
func (s *Control) Object() string  { return s.Consumer }

// Acknowledges reports whether a statement is one of the forms of ACK CONSUMER. stmt may be nil.
func Acknowledges(stmt Statement) bool { return stmt != nil && stmt.Tag() == "ACK CONSUMER" }
