package pgfront

import (
	"context"
	"time"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
)

// statementPlan is a statement that has been looked up in the catalog and given types.
// It belongs to one session, and may be run many times.
type statementPlan interface {
	// params are the types of $1, $2 …
	params() []query.OID
	// columns describe the rows; nil says that there are none.
	columns() []query.Field
	run(ctx context.Context, args []query.Value) (*result, error)
}

// funcPlan is the plan of a statement that needs no more than to be done.
type funcPlan struct {
	Types  []query.OID
	Fields []query.Field
	Do     func(ctx context.Context, args []query.Value) (*result, error)
}

func (c *funcPlan) params() []query.OID { return c.Types }

func (c *funcPlan) columns() []query.Field { return c.Fields }

func (c *funcPlan) run(ctx context.Context, args []query.Value) (*result, error) {
	return c.Do(ctx, args)
}

// newFuncPlan makes a plan without parameters.
func newFuncPlan(fields []query.Field, do func(context.Context) (*result, error)) statementPlan {
	return &funcPlan{Fields: fields, Do: func(ctx context.Context, _ []query.Value) (*result, error) { return do(ctx) }}
}

// nullNode is the constant NULL in a syntax tree.
var nullNode = &pg_query.Node{Node: &pg_query.Node_AConst{AConst: &pg_query.A_Const{Isnull: true}}}

// field describes a column that belongs to no relation.
func field(name string, typ query.OID) query.Field {
	size := int16(-1)
	switch typ {
	case datum.BoolOID:
		size = 1
	case datum.Int4OID, datum.OIDOID:
		size = 4
	case datum.Int8OID, datum.TimestamptzOID:
		size = 8
	}
	return query.Field{Name: name, Type: typ, Size: size, Typmod: -1}
}

// milliseconds is a duration as a bigint.
func milliseconds(d time.Duration) query.Value { return datum.Int(d.Milliseconds()) }
