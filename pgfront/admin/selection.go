package admin

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	pg_query "github.com/pganalyze/pg_query_go/v5"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/rowcodec"
)

// A consumer's option "due" selects when the consumer delivers an entry, and its WHERE clause selects whether it does.

// filterMax limits the bytes of a filter's constants.
const filterMax = 64 << 10

var errDueUnheld = pgerror.Newf(pgerrcode.InvalidParameterValue, "a consumer with the option \"due\" needs hold = true").
	WithDetail("Retention would trim entries before they are due.")

// declaredColumn returns a column of a stream, and the column's position, counted from 1.
func declaredColumn(stream state.Desc, name string, location int32) (*state.Column, int, error) {
	i := stream.Schema.Index(name)
	if i < 0 {
		return nil, 0, pgerror.Newf(pgerrcode.UndefinedColumn, "stream \"%s\" has no declared column \"%s\"", stream.Name, name).At(location)
	}
	return &stream.Schema.Columns[i], i + 1, nil
}

func dueColumn(stream state.Desc, opt sql.Option) (int, error) {
	c, position, err := declaredColumn(stream, opt.Value, opt.Location)
	if err == nil && datum.OID(c.Type) != datum.TimestamptzOID {
		err = pgerror.Newf(pgerrcode.DatatypeMismatch, "option \"due\" needs a column of type timestamp with time zone").
			WithDetail("Column \"%s\" has type %s.", c.Name, datum.TypeName(datum.OID(c.Type))).At(opt.Location)
	}
	return position, err
}

func readFilter(ctx context.Context, s Session, stream state.Desc, where *sql.Filter) (*state.Filter, error) {
	c, position, err := declaredColumn(stream, where.Column, where.Location)
	if err != nil {
		return nil, err
	}
	// Allow restating a filter that was defined before the column was widened.
	if datum.OID(c.Type) == datum.NumericOID && c.Typmod < 0 {
		c = &state.Column{Name: c.Name, Type: c.Type, Typmod: c.First().Typmod}
	}
	if rowcodec.CheckKey(*c) != nil {
		return nil, pgerror.Unsupported("a filter on a column of type %s", datum.TypeName(datum.OID(c.Type))).
			WithHint("Use a type that a key can have, such as text, uuid or an integer.").At(where.Location)
	}
	texts, size := make(map[string]string), 0
	for _, constant := range where.Values {
		stored, text, err := readConstant(ctx, s, c, constant)
		if err != nil {
			return nil, pgerror.At(err, where.Location)
		}
		texts[string(stored)], size = text, size+len(text)+1
		if size > filterMax {
			return nil, pgerror.Newf(pgerrcode.ProgramLimitExceeded, "the constants of a filter cannot have more than 64 KiB")
		}
	}
	f := &state.Filter{Column: position, Values: slices.Sorted(maps.Keys(texts))}
	for _, v := range f.Values {
		f.Texts = append(f.Texts, texts[v])
	}
	return f, nil
}

// readConstant returns a filter's constant in two forms: as the column stores it, and as a text that any session can
// parse. It refuses a constant that the column would round or truncate, because the filter would then match entries
// with a different value.
func readConstant(ctx context.Context, s Session, c *state.Column, constant string) (stored []byte, text string, err error) {
	t, node := datum.OID(c.Type), pg_query.MakeAConstStrNode(constant, -1)
	exprs, err := s.Planner().Exprs([]*pg_query.Node{node, node},
		[]query.Target{{Name: c.Name, Type: t, Typmod: c.Typmod}, {Name: c.Name, Type: t, Typmod: -1}})
	if err != nil {
		return nil, "", err
	}
	values, err := exprs.Eval(ctx, nil, nil)
	if err != nil {
		return nil, "", err
	}
	codec := datum.NewCodec(datum.DefaultStyle(), nil)
	canonical := func(v query.Value) string {
		text := codec.Text(t, v)
		if t == datum.NumericOID && strings.Contains(text, ".") {
			return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
		}
		return text
	}
	if text = canonical(values[0]); text != canonical(values[1]) {
		return nil, "", pgerror.Newf(pgerrcode.InvalidParameterValue, "column \"%s\" cannot have the value \"%s\"", c.Name, constant)
	}
	stored, err = rowcodec.AppendValue(nil, c, values[0])
	return stored, text, err
}

// selectsOthers reports whether a statement names a due column or a filter that an existing consumer does not have.
func selectsOthers(asked, has *state.Workers) bool {
	if asked.Due != 0 && asked.Due != has.Due {
		return true
	}
	a, h := asked.Filter, has.Filter
	return a != nil && (h == nil || a.Column != h.Column || !slices.Equal(a.Values, h.Values))
}
