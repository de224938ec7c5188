package statement

import (
	"context"
	"time"

	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
)

// Plan is a statement that has been looked up in the catalog and given types.
// It belongs to one session, and may be run many times.
type Plan interface {
	// Params are the types of $1, $2 …
	Params() []query.OID
	// Columns describes the result's columns. It is nil if the statement returns no rows.
	Columns() []query.Field
	Run(ctx context.Context, args []query.Value) (*session.Result, error)
}

// Func is a plan that only calls a function.
type Func struct {
	Types  []query.OID
	Fields []query.Field
	Do     func(ctx context.Context, args []query.Value) (*session.Result, error)
}

func (c *Func) Params() []query.OID { return c.Types }

func (c *Func) Columns() []query.Field { return c.Fields }

func (c *Func) Run(ctx context.Context, args []query.Value) (*session.Result, error) {
	return c.Do(ctx, args)
}

// NewFunc makes a plan without parameters.
func NewFunc(fields []query.Field, do func(context.Context) (*session.Result, error)) Plan {
	return &Func{Fields: fields, Do: func(ctx context.Context, _ []query.Value) (*session.Result, error) { return do(ctx) }}
}

// NullNode is the constant NULL in a syntax tree.
var NullNode = &pg_query.Node{Node: &pg_query.Node_AConst{AConst: &pg_query.A_Const{Isnull: true}}}

// Field describes a column that belongs to no relation.
func Field(name string, typ query.OID) query.Field {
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

// Milliseconds is a duration as a bigint.
func Milliseconds(d time.Duration) query.Value { return datum.Int(d.Milliseconds()) }
