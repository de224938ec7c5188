package builtins

// Aggregator computes one aggregate over the rows of one group.
type Aggregator interface {
	Add(c *Call, args []Value) error
	Result(c *Call) (Value, error)
}

// Remover is an aggregator that can remove its oldest input exactly, for a moving window frame. If Remove returns
// false, the caller must discard the aggregator.
type Remover interface {
	Remove(c *Call, args []Value) bool
}

// RowCounter is an aggregator that ignores its arguments, so that many rows can be added at once.
type RowCounter interface {
	AddRows(n int64)
}

// OrderedAggregator is an ordered-set aggregate: Direct is called with the direct arguments and the number
// of rows, then Add with the rows in order, then Result.
type OrderedAggregator interface {
	Aggregator
	Direct(v []Value, rows int) error
}

// aggDef creates the aggregators of one aggregate. The aggregators of a strict aggregate never receive nulls.
type aggDef struct {
	strict bool
	make   func(types []OID, result OID) Aggregator
}
