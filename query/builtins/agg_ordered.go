package builtins

import (
	"math"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// modeAgg implements mode(), which returns the most frequent value. In a tie, the first value wins.
type modeAgg struct {
	last, best Value
	run, most  int64
	t          OID
}

func (a *modeAgg) Add(_ *Call, v []Value) error {
	if a.run > 0 && datum.Compare(a.t, v[0], a.last) == 0 {
		a.run++
	} else {
		a.last, a.run = v[0].Clone(), 1
	}
	if a.run > a.most {
		a.best, a.most = a.last, a.run
	}
	return nil
}

func (a *modeAgg) Direct([]Value, int) error   { return nil }
func (a *modeAgg) Result(*Call) (Value, error) { return a.best, nil }

// percentile implements percentile_disc and percentile_cont, for one fraction or an array of fractions. It keeps only
// the input values that those fractions need.
type percentile struct {
	rows      int
	next      int           // the position of the next input value
	values    map[int]Value // the needed input values, by their position
	fractions []Value
	array     *datum.Array // the array of fractions; nil for a single fraction
	pick      percentilePick
	elem      OID
}

// percentilePick is what distinguishes percentile_disc from percentile_cont: where a fraction falls among the rows,
// and how the result is computed from the values on both sides.
type percentilePick struct {
	place   func(fraction float64, rows int) float64
	between func(low, high Value, share float64) (Value, error)
}

func (a *percentile) Add(_ *Call, v []Value) error {
	if _, ok := a.values[a.next]; ok {
		a.values[a.next] = v[0].Clone()
	}
	a.next++
	return nil
}

func (a *percentile) Direct(v []Value, rows int) error {
	a.fractions, a.rows, a.values = v, rows, map[int]Value{}
	if !v[0].IsNull() && v[0].Kind() == datum.KindArray {
		a.array = v[0].Array()
		a.fractions = a.array.Elems
	}
	for _, f := range a.fractions {
		if f.IsNull() {
			continue
		}
		p := f.Float()
		if !(p >= 0 && p <= 1) {
			return pgerror.Newf(pgerrcode.NumericValueOutOfRange, "percentile value %s is not between 0 and 1", datum.NewCodec(datum.DefaultStyle(), nil).Text(datum.Float8OID, datum.Float(p)))
		}
		low, high, _ := a.neighbours(p)
		a.values[low], a.values[high] = Value{}, Value{}
	}
	return nil
}

// neighbours returns the positions of the two values between which a fraction falls.
func (a *percentile) neighbours(fraction float64) (low, high int, share float64) {
	at := a.pick.place(fraction, a.rows)
	floor := math.Floor(at)
	return int(floor), int(math.Ceil(at)), at - floor
}

func (a *percentile) Result(*Call) (Value, error) {
	if a.rows == 0 || a.array == nil && a.fractions[0].IsNull() {
		return Value{}, nil
	}
	list := make([]Value, len(a.fractions))
	for i, f := range a.fractions {
		if f.IsNull() {
			continue
		}
		low, high, share := a.neighbours(f.Float())
		list[i] = a.values[low]
		if low == high {
			continue
		}
		var err error
		if list[i], err = a.pick.between(a.values[low], a.values[high], share); err != nil {
			return Value{}, err
		}
	}
	if a.array == nil {
		return list[0], nil
	}
	return datum.ArrayValue(&datum.Array{Elem: a.elem, Dims: a.array.Dims, Elems: list}), nil
}

// discretePlace returns the position of the first value whose cumulative share of the rows reaches the fraction.
func discretePlace(fraction float64, rows int) float64 {
	return max(math.Ceil(fraction*float64(rows))-1, 0)
}

func continuousPlace(fraction float64, rows int) float64 { return fraction * float64(rows-1) }

func betweenFloats(low, high Value, share float64) (Value, error) {
	return datum.Float(low.Float() + share*(high.Float()-low.Float())), nil
}

func betweenIntervals(low, high Value, share float64) (Value, error) {
	diff, err := subInterval(high.Interval(), low.Interval())
	if err == nil {
		diff, err = datum.MulInterval(diff, share)
	}
	if err == nil {
		diff, err = datum.AddInterval(low.Interval(), diff)
	}
	return datum.IntervalValue(diff), err
}

// HypotheticalRow implements rank() and the other hypothetical-set aggregates. They compute where a row made of the
// direct arguments would sort among the input.
type HypotheticalRow struct {
	name    string
	row     []Value
	rows    int
	before  int64   // how many input rows sort before the hypothetical row
	groups  int64   // how many groups of equal rows those rows form
	last    []Value // the first row of the last group
	peers   int64
	Compare func(a, b []Value) int // as WITHIN GROUP says
}

func (a *HypotheticalRow) Direct(v []Value, rows int) error {
	a.row, a.rows = v, rows
	return nil
}

func (a *HypotheticalRow) Add(_ *Call, v []Value) error {
	switch c := a.Compare(v, a.row); {
	case c < 0:
		a.before++
		if a.last == nil || a.Compare(v, a.last) != 0 {
			a.groups++
			a.last = datum.CloneRow(v)
		}
	case c == 0:
		a.peers++
	}
	return nil
}

func (a *HypotheticalRow) Result(*Call) (Value, error) {
	n := float64(a.rows)
	switch a.name {
	case "rank":
		return datum.Int(a.before + 1), nil
	case "dense_rank":
		return datum.Int(a.groups + 1), nil
	case "percent_rank":
		if n == 0 {
			return datum.Float(0), nil
		}
		return datum.Float(float64(a.before) / n), nil
	}
	return datum.Float(float64(a.before+a.peers+1) / (n + 1)), nil
}

// orderedAggregates defines the ordered-set aggregates. Like all aggregates, they are keyed by name(types).
func orderedAggregates(m map[string]aggDef) {
	m["mode(anyelement)"] = aggDef{strict: true, make: func(types []OID, _ OID) Aggregator { return &modeAgg{t: types[0]} }}
	for _, fraction := range []string{"float8", "_float8"} {
		for _, of := range []struct {
			signature string
			pick      percentilePick
		}{
			{"percentile_disc(" + fraction + ",anyelement)", percentilePick{place: discretePlace}},
			{"percentile_cont(" + fraction + ",float8)", percentilePick{continuousPlace, betweenFloats}},
			{"percentile_cont(" + fraction + ",interval)", percentilePick{continuousPlace, betweenIntervals}},
		} {
			m[of.signature] = aggDef{strict: true, make: func(types []OID, _ OID) Aggregator {
				return &percentile{pick: of.pick, elem: types[0]}
			}}
		}
	}
	for _, name := range []string{"rank", "dense_rank", "percent_rank", "cume_dist"} {
		m[name+"(any)"] = aggDef{make: func([]OID, OID) Aggregator { return &HypotheticalRow{name: name} }}
	}
}
