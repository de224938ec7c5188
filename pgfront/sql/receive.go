package sql

// Receive is RECEIVE FROM c [LIMIT n] [WAIT t].
type Receive struct {
	Source
	Consumer    string
	Limit, Wait *Value
}

// Receipts is ACK, RENEW or RETRY CONSUMER c RECEIPTS r. Only RETRY has [AFTER t] [ERROR e].
type Receipts struct {
	Source
	Consumer     string
	Receipts     *Value
	After, Error *Value
}

// Parked is RETRY or SKIP CONSUMER c PARKED { ALL | ids }.
type Parked struct {
	Source
	Consumer string
	Entries  *Value // nil for ALL
}

func (s *Receive) Parse(p *Parser) {
	p.Expect("from")
	s.Consumer = p.Identifier()
	s.Limit, s.Wait = p.clause("limit", "wait"), p.clause("wait", "limit")
}

func (s *Receipts) Parse(p *Parser) {
	s.Consumer = p.Identifier()
	s.Receipts = p.clause("receipts", "after", "error")
	if s.Tag() == "RETRY CONSUMER" {
		s.After, s.Error = p.clause("after", "error"), p.clause("error", "after")
	}
}

func (s *Parked) Parse(p *Parser) {
	s.Consumer = p.Identifier()
	p.Expect("parked")
	if !p.Maybe("all") {
		s.Entries = new(p.Value())
	}
}

// clause reads a keyword and its expression, which ends before any of some words. It returns nil without the keyword.
func (p *Parser) clause(keyword string, ends ...string) *Value {
	if !p.Maybe(keyword) {
		return nil
	}
	return new(p.valueOf(p.Expression(ends...)))
}

func (s *Receive) Object() string  { return s.Consumer }
func (s *Receipts) Object() string { return s.Consumer }
func (s *Parked) Object() string   { return s.Consumer }

// Acknowledges reports whether a statement is one of the forms of ACK CONSUMER. stmt may be nil.
func Acknowledges(stmt Statement) bool { return stmt != nil && stmt.Tag() == "ACK CONSUMER" }
