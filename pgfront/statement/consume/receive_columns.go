package consume

import (
	"cmp"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// receivedColumns are the result columns of a RECEIVE. An unqualified name always refers to a column of the stream,
// never to one of the delivery, so that adding a column cannot change a statement's meaning.
type receivedColumns struct {
	fields  []query.Field
	sources []int  // for each field: the index of a column of the stream, or one of the constants below
	used    []bool // for each column of the stream
	all     bool   // the list has a *
}

const attemptSource, receiptSource, aloneSource = -1, -2, -3

// receivedMax limits the number of columns in a result, as in PostgreSQL.
const receivedMax = 1664

var deliveryColumns = map[string]struct {
	source int
	typ    query.OID
}{"attempt": {attemptSource, datum.Int4OID}, "receipt": {receiptSource, datum.TextOID}, "alone": {aloneSource, datum.BoolOID}}

func chooseReceived(rel *relation.Desc, list []sql.ReceivedColumn) (receivedColumns, error) {
	if list == nil {
		list = []sql.ReceivedColumn{{}, {Name: "attempt", OfDelivery: true}, {Name: "receipt", OfDelivery: true}}
	}
	rc := receivedColumns{used: make([]bool, len(rel.Columns))}
	for _, c := range list {
		own, isOwn := deliveryColumns[c.Name]
		index := slices.IndexFunc(rel.Columns, func(o relation.Column) bool { return o.Name == c.Name })
		switch {
		case c.Name == "":
			rc.all = true
			for i := range rel.Columns {
				if !rel.Columns[i].Internal {
					rc.add(rel, i, "")
				}
			}
		case c.OfDelivery && isOwn:
			rc.fields, rc.sources = append(rc.fields, statement.Field(cmp.Or(c.Label, c.Name), own.typ)), append(rc.sources, own.source)
		case !c.OfDelivery && index >= 0:
			rc.add(rel, index, c.Label)
		default:
			return rc, pgerror.Newf(pgerrcode.UndefinedColumn, "column \"%s\" does not exist", c.Name).
				WithHint("RECEIVE has the stream's columns, delivery.attempt, delivery.receipt and delivery.alone.").At(c.Location)
		}
		if len(rc.fields) > receivedMax {
			return rc, pgerror.Newf(pgerrcode.TooManyColumns, "target lists can have at most %d entries", receivedMax)
		}
	}
	return rc, nil
}

// add adds a column of the stream.
func (rc *receivedColumns) add(rel *relation.Desc, index int, label string) {
	c := rel.Columns[index]
	f := statement.Field(cmp.Or(label, c.Name), c.Type)
	f.Typmod, f.Origin = c.Typmod(), rel.Origin(index)
	rc.fields, rc.sources, rc.used[index] = append(rc.fields, f), append(rc.sources, index), true
}
