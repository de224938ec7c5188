package query

// CounterCalls says which sequence functions a part of a statement calls.
type CounterCalls struct {
	Reads bool // currval() or lastval()
	Moves bool // nextval() or setval()
}

func (c *CounterCalls) note(function string) {
	c.Reads = c.Reads || function == "currval" || function == "lastval"
	c.Moves = c.Moves || function == "nextval" || function == "setval"
}

// TakeCounterCalls returns the calls in the parts that were planned since the previous TakeCounterCalls.
func (p *Planner) TakeCounterCalls() CounterCalls {
	calls := p.a.counterCalls
	p.a.counterCalls = CounterCalls{}
	return calls
}
