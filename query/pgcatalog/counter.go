package pgcatalog

import (
	"context"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/relation"
)

// counter is a table that has a counter (a serial or identity column). The catalogs show the counter as a sequence
// that the column owns.
type counter struct{ *relation.Desc }

func (cat Catalog) counters() (list []counter) {
	for _, d := range cat.relations() {
		if d.Counter != nil {
			list = append(list, counter{d})
		}
	}
	return list
}

func (c counter) sequence() *relation.Desc {
	s := SequenceOf(c.Desc)
	s.Access.Owner = c.Access.Owner
	s.Columns = []relation.Column{
		{Name: "last_value", Type: datum.Int8OID, NotNull: true},
		{Name: "log_cnt", Type: datum.Int8OID, NotNull: true},
		{Name: "is_called", Type: datum.BoolOID, NotNull: true},
	}
	return s
}

func (c counter) dataType() OID  { return c.Columns[c.Counter.Column].Type }
func (c counter) maximum() int64 { return math.MaxInt64 >> (64 - 8*datum.TypeSize(c.dataType())) }

// nextValue is the default of a serial column.
func (c counter) nextValue(cat Catalog) string {
	name := datum.QuoteIdent(c.sequence().Name)
	if !slices.Contains(cat.SearchPath(), c.Schema) {
		name = c.Schema + "." + name
	}
	return "nextval('" + strings.ReplaceAll(name, "'", "''") + "'::regclass)"
}

func decimal(n int64) Value { return text(strconv.FormatInt(n, 10)) }

// counterRelation returns the sequence of a counter as a query reads it, or nil.
func (cat Catalog) counterRelation(schema, name string) relation.Relation {
	session, ok := cat.Session.(SessionCounters)
	sequence, _ := cat.sequenceByName(schema, name) // an ambiguous name counts as not found
	if !ok || sequence == nil {
		return nil
	}
	table := cat.RelationByOID(StreamOID(sequence.OID))
	if table == nil || table.Counter == nil {
		return nil
	}
	return relation.TableFunc(counter{table}.sequence(), func(ctx context.Context) ([][]Value, error) {
		value, called, err := session.CounterState(ctx, table.OID)
		return [][]Value{{datum.Int(value), datum.Int(0), datum.Bool(called)}}, err
	})
}

// listSequences lists pg_sequence.
func listSequences(cat Catalog) (list []record) {
	one := datum.Int(1)
	for _, c := range cat.counters() {
		list = append(list, record{"seqrelid": oidValue(c.sequence().OID), "seqtypid": oidValue(c.dataType()),
			"seqstart": datum.Int(c.Counter.Start), "seqincrement": one, "seqmin": one, "seqmax": datum.Int(c.maximum()), "seqcache": one})
	}
	return list
}

// sequenceStates returns the view pg_sequences. It asks other nodes, so unlike a lister it can fail.
func (cat Catalog) sequenceStates(desc *relation.Desc, session SessionCounters) relation.Relation {
	return relation.TableFunc(desc, func(ctx context.Context) (rows [][]Value, _ error) {
		one := datum.Int(1)
		for _, c := range cat.counters() {
			rec := record{"schemaname": text(c.Schema), "sequencename": text(c.sequence().Name),
				"sequenceowner": cat.ownerName(c.Access.Owner), "data_type": oidValue(c.dataType()),
				"start_value": datum.Int(c.Counter.Start), "min_value": one, "max_value": datum.Int(c.maximum()),
				"increment_by": one, "cycle": datum.Bool(false), "cache_size": one}
			value, called, err := session.CounterState(ctx, c.OID)
			if err != nil && !pgerror.HasCode(err, pgerrcode.InsufficientPrivilege) {
				return nil, err
			}
			if called {
				rec["last_value"] = datum.Int(value)
			}
			rows = append(rows, rowOf(desc, rec, nil))
		}
		return rows, cat.doubt()
	})
}

// listInfoSequences lists information_schema.sequences. It leaves out the sequences of identity columns, which
// information_schema.columns describes.
func listInfoSequences(cat Catalog) (list []record) {
	for _, c := range cat.counters() {
		if c.Counter.Identity != 0 {
			continue
		}
		rec := record{"sequence_catalog": cat.databaseName(), "sequence_schema": text(c.Schema),
			"sequence_name": text(c.sequence().Name), "data_type": text(datum.TypeName(c.dataType())),
			"start_value": decimal(c.Counter.Start), "minimum_value": decimal(1), "maximum_value": decimal(c.maximum()),
			"increment": decimal(1), "cycle_option": yesNo(false)}
		for name, n := range measuresOf(c.dataType(), -1) {
			rec[name] = datum.Int(int64(n))
		}
		list = append(list, rec)
	}
	return list
}

// listDependencies lists the rows of pg_depend by which tools find the sequence of a column.
func listDependencies(cat Catalog) (list []record) {
	add := func(catalog string, object OID, kind byte, on OID, column int) {
		list = append(list, record{"classid": catalogOID(catalog), "objid": oidValue(object), "deptype": char(kind),
			"refclassid": catalogOID("pg_class"), "refobjid": oidValue(on), "refobjsubid": datum.Int(int64(column))})
	}
	for _, c := range cat.counters() {
		sequence, i := c.sequence().OID, c.Counter.Column
		if c.Counter.Identity != 0 {
			add("pg_class", sequence, 'i', c.OID, c.Attnum(i))
			continue
		}
		add("pg_class", sequence, 'a', c.OID, c.Attnum(i))
		add("pg_attrdef", defaultOID(c.Desc, i), 'a', c.OID, c.Attnum(i))
		add("pg_attrdef", defaultOID(c.Desc, i), 'n', sequence, 0)
	}
	return append(list, extensionMembers(cat)...)
}
