package builtins

// Aggregator computes one aggregate over the rows of one group.
type Aggregator interface {
	Add(c *Call, args []Value) error
	Result(c *Call) (Value, error)
}

// Remover is an aggregator that can take back what was added first, without a trace. If Remove returns false, it could not,
// and the aggregator is of no more use.
type Remover interface {
	Remove(c *Call, args []Value) bool
}

// RowCounter is an aggregator that looks at no arguments: n rows may be added at once.
type RowCounter interface {
	AddRows(n int64)
}

// OrderedAggregator is an ordered-set aggregate: Direct is called with the direct arguments and the number
// of rows, then Add with the rows in order, then Result.
type OrderedAggregator interface {
	Aggregator
	Direct(v []Value, rows int) error
}

// aggDef makes the aggregators of one aggregate. Strict ones are not given nulls.
type aggDef struct {
	strict bool
	make   func(types []OID, result OID) Aggregator
}
