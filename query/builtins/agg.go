package builtins

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// counter is count(*) and count(x).
type counter struct{ n int64 }

func (a *counter) Add(*Call, []Value) error    { a.n++; return nil }
func (a *counter) AddRows(n int64)             { a.n += n }
func (a *counter) Remove(*Call, []Value) bool  { a.n--; return true }
func (a *counter) Result(*Call) (Value, error) { return datum.Int(a.n), nil }

// extremum is min or max.
type extremum struct {
	best Value
	t    OID
	sign int
}

func (a *extremum) Add(_ *Call, v []Value) error {
	if a.best.IsNull() || datum.Compare(a.t, v[0], a.best)*a.sign > 0 {
		a.best = v[0].Clone()
	}
	return nil
}

func (a *extremum) Result(*Call) (Value, error) { return a.best, nil }

// intSum adds integers in 128 bits, for sum and avg.
type intSum struct {
	n         int64
	high, low uint64
	finish    func(*intSum) (Value, error)
}

func (a *intSum) Add(_ *Call, v []Value) error {
	x := v[0].Int()
	var carry uint64
	a.low, carry = bits.Add64(a.low, uint64(x), 0)
	a.high, _ = bits.Add64(a.high, uint64(x>>63), carry)
	a.n++
	return nil
}

func (a *intSum) Remove(_ *Call, v []Value) bool {
	x := v[0].Int()
	var borrow uint64
	a.low, borrow = bits.Sub64(a.low, uint64(x), 0)
	a.high, _ = bits.Sub64(a.high, uint64(x>>63), borrow)
	a.n--
	return true
}

func (a *intSum) Result(*Call) (Value, error) {
	if a.n == 0 {
		return Value{}, nil
	}
	return a.finish(a)
}

func (a *intSum) total() *apd.Decimal {
	neg, high, low := a.high>>63 == 1, a.high, a.low
	if neg {
		var borrow uint64
		low, borrow = bits.Sub64(0, low, 0)
		high, _ = bits.Sub64(0, high, borrow)
	}
	d := &apd.Decimal{Negative: neg}
	if high == 0 {
		d.Coeff.SetUint64(low)
		return d
	}
	d.Coeff.SetUint64(high)
	d.Coeff.Lsh(&d.Coeff, 64)
	d.Coeff.Add(&d.Coeff, new(apd.BigInt).SetUint64(low))
	return d
}

func sumToInt8(a *intSum) (Value, error) {
	if (a.high != 0 || a.low > math.MaxInt64) && (a.high != math.MaxUint64 || a.low < 1<<63) {
		return Value{}, width8.overflow()
	}
	return datum.Int(int64(a.low)), nil
}

func sumToNumeric(a *intSum) (Value, error) { return datum.Numeric(a.total()), nil }

func intAverage(a *intSum) (Value, error) {
	return numericValue(datum.DivNumeric(a.total(), datum.NumericFromInt(a.n)))
}

// numericSum is sum and avg of numeric.
type numericSum struct {
	n       int64
	sum     datum.NumericSum
	scale   sumScale
	average bool
}

// sumScale tracks the scale of a sum, which is the greatest scale among its values. A moving window can remove a value
// from the sum only if that scale stays the same.
type sumScale struct {
	greatest int
	count    int64 // how many values have the greatest scale
}

func (s *sumScale) add(d *apd.Decimal) {
	if scale := datum.Scale(d); s.count == 0 || scale > s.greatest {
		s.greatest, s.count = scale, 1
	} else if scale == s.greatest {
		s.count++
	}
}

func (s *sumScale) remove(d *apd.Decimal) (ok bool) {
	if datum.Scale(d) == s.greatest {
		s.count--
	}
	return s.count > 0 && d.Form == apd.Finite
}

func (a *numericSum) Add(_ *Call, v []Value) error {
	a.n++
	a.scale.add(v[0].Numeric())
	a.sum.Add(v[0].Numeric())
	return nil
}

func (a *numericSum) Remove(_ *Call, v []Value) bool {
	a.n--
	a.sum.Add(datum.NegNumeric(v[0].Numeric()))
	return a.scale.remove(v[0].Numeric())
}

func (a *numericSum) Result(*Call) (Value, error) {
	switch {
	case a.n == 0:
		return Value{}, nil
	case a.average:
		return numericValue(datum.DivNumeric(a.sum.Total(), datum.NumericFromInt(a.n)))
	}
	return numericValue(a.sum.Total(), nil)
}

// floatSums holds the count, the sum, and the sum of squared differences from the mean. The aggregates sum, avg,
// variance and stddev are computed from these. Like PostgreSQL, it uses the algorithm of Youngs and Cramer.
type floatSums struct {
	n, sx, sxx float64
	finish     func(*floatSums) (Value, error)
}

func (a *floatSums) Add(_ *Call, v []Value) error {
	x := v[0].Float()
	before := a.sx
	a.n++
	a.sx += x
	if a.n > 1 {
		tmp := x*a.n - a.sx
		a.sxx += tmp * tmp / (a.n * (a.n - 1))
		if math.IsInf(a.sx, 0) || math.IsInf(a.sxx, 0) {
			if !math.IsInf(before, 0) && !math.IsInf(x, 0) {
				return floatOverflow()
			}
			a.sxx = math.NaN()
		}
	} else if math.IsNaN(x) || math.IsInf(x, 0) {
		a.sxx = math.NaN()
	}
	return nil
}

func (a *floatSums) Result(*Call) (Value, error) {
	if a.n == 0 {
		return Value{}, nil
	}
	return a.finish(a)
}

// plainSum implements sum(float4) and sum(float8), which need only the sum, and not the other fields of floatSums.
type plainSum struct {
	any    bool
	sum    float64
	single bool
}

func (a *plainSum) Add(_ *Call, v []Value) error {
	x, before := v[0].Float(), a.sum
	a.any = true
	a.sum += x
	if a.single {
		a.sum = float64(float32(a.sum))
	}
	if math.IsInf(a.sum, 0) && !math.IsInf(before, 0) && !math.IsInf(x, 0) {
		return floatOverflow()
	}
	return nil
}

func (a *plainSum) Result(*Call) (Value, error) {
	if !a.any {
		return Value{}, nil
	}
	return datum.Float(a.sum), nil
}

func floatAverage(a *floatSums) (Value, error) { return datum.Float(a.sx / a.n), nil }

func floatVariance(population, root bool) func(*floatSums) (Value, error) {
	return func(a *floatSums) (Value, error) {
		n := a.n
		if !population {
			n--
		}
		if n <= 0 {
			return Value{}, nil
		}
		v := a.sxx / n
		if root {
			v = math.Sqrt(v)
		}
		return datum.Float(v), nil
	}
}

// numericVariance is variance and stddev of numeric and of integers.
type numericVariance struct {
	n                int64
	sum, squares     *apd.Decimal
	scale            sumScale
	population, root bool
}

// decimalOf returns the argument of an aggregate, which is a numeric or an integer.
func decimalOf(c *Call, v Value) *apd.Decimal {
	if c.Types[0] == datum.NumericOID {
		return v.Numeric()
	}
	return datum.NumericFromInt(v.Int())
}

func (a *numericVariance) Remove(c *Call, v []Value) bool {
	d := decimalOf(c, v[0])
	a.n--
	a.sum, a.squares = datum.SubNumeric(a.sum, d), datum.SubNumeric(a.squares, datum.MulNumeric(d, d))
	return a.scale.remove(d)
}

func (a *numericVariance) Add(c *Call, v []Value) error {
	d := decimalOf(c, v[0])
	a.scale.add(d)
	square := datum.MulNumeric(d, d)
	a.n++
	if a.n == 1 {
		a.sum, a.squares = d, square
		return nil
	}
	a.sum, a.squares = datum.AddNumeric(a.sum, d), datum.AddNumeric(a.squares, square)
	return nil
}

func (a *numericVariance) Result(*Call) (Value, error) {
	if a.n == 0 || a.n == 1 && !a.population {
		return Value{}, nil
	}
	if a.sum.Form != apd.Finite {
		return datum.Numeric(&apd.Decimal{Form: apd.NaN}), nil
	}
	n := datum.NumericFromInt(a.n)
	top := datum.SubNumeric(datum.MulNumeric(n, a.squares), datum.MulNumeric(a.sum, a.sum))
	if top.Negative || top.IsZero() {
		return datum.Numeric(datum.NumericFromInt(0)), nil
	}
	under := n
	if !a.population {
		under = datum.NumericFromInt(a.n - 1)
	}
	v, err := datum.DivNumeric(top, datum.MulNumeric(n, under))
	if err == nil && a.root {
		v, err = datum.SqrtScaled(v, datum.Scale(v))
	}
	return numericValue(v, err)
}

// fold combines values with an operator: bool_and, bit_or and the like.
type fold struct {
	op     func(a, b Value) Value
	result Value
}

func (a *fold) Add(_ *Call, v []Value) error {
	if a.result.IsNull() {
		a.result = v[0]
	} else {
		a.result = a.op(a.result, v[0])
	}
	return nil
}

func (a *fold) Result(*Call) (Value, error) { return a.result, nil }

// stringAgg is string_agg of text and bytea.
type stringAgg struct {
	any  bool
	text strings.Builder
}

func (a *stringAgg) Add(c *Call, v []Value) error {
	if v[0].IsNull() {
		return nil
	}
	before := a.text.Len()
	if a.any && !v[1].IsNull() {
		a.text.WriteString(v[1].Str())
	}
	a.any = true
	a.text.WriteString(v[0].Str())
	return cmp.Or(datum.CheckLength(a.text.Len()), c.Budget.AddBytes(int64(a.text.Len()-before)))
}

func (a *stringAgg) Result(*Call) (Value, error) {
	if !a.any {
		return Value{}, nil
	}
	return datum.String(a.text.String()), nil
}

// arrayAgg is array_agg.
type arrayAgg struct {
	elem  OID
	elems []Value
}

func (a *arrayAgg) Add(c *Call, v []Value) error {
	a.elems = append(a.elems, v[0].Clone())
	return c.Budget.AddBytes(v[0].Size())
}

func (a *arrayAgg) Result(*Call) (Value, error) {
	if len(a.elems) == 0 {
		return Value{}, nil
	}
	// Clip the slice, since a window aggregate appends more elements later.
	return datum.ArrayValue(datum.NewArray(a.elem, slices.Clip(a.elems))), nil
}

// arrayStack is array_agg of arrays.
type arrayStack struct {
	elem OID
	list []Value
}

func (a *arrayStack) Add(c *Call, v []Value) error {
	if v[0].IsNull() {
		return pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "cannot accumulate null arrays")
	}
	if len(v[0].Array().Dims) == 0 {
		return pgerror.Newf(pgerrcode.ArraySubscriptError, "cannot accumulate empty arrays")
	}
	if len(a.list) > 0 && !slices.Equal(a.list[0].Array().Dims, v[0].Array().Dims) {
		return pgerror.Newf(pgerrcode.ArraySubscriptError, "cannot accumulate arrays of different dimensionality")
	}
	a.list = append(a.list, v[0].Clone())
	return c.Budget.AddBytes(v[0].Size())
}

func (a *arrayStack) Result(*Call) (Value, error) {
	if len(a.list) == 0 {
		return Value{}, nil
	}
	return datum.StackArrays(a.elem, a.list)
}

// intervalSum is sum and avg of interval.
type intervalSum struct {
	n       int64
	total   datum.Interval
	average bool
}

func (a *intervalSum) Add(_ *Call, v []Value) (err error) {
	a.n++
	a.total, err = datum.AddInterval(a.total, v[0].Interval())
	return err
}

func (a *intervalSum) Remove(_ *Call, v []Value) bool {
	negated, err := datum.NegInterval(v[0].Interval())
	a.n--
	if err == nil {
		a.total, err = datum.AddInterval(a.total, negated)
	}
	return err == nil
}

func (a *intervalSum) Result(*Call) (Value, error) {
	if a.n == 0 {
		return Value{}, nil
	}
	if !a.average {
		return datum.IntervalValue(a.total), nil
	}
	iv, err := datum.DivInterval(a.total, float64(a.n))
	return datum.IntervalValue(iv), err
}

// Collects says whether an aggregate keeps all values that it is given.
func Collects(a Aggregator) bool {
	switch a.(type) {
	case *stringAgg, *arrayAgg, *arrayStack, *jsonAgg, *jsonObjectAgg, *jsonbAgg, *jsonbObjectAgg:
		return true
	}
	return false
}

func aggregates() map[string]aggDef {
	m := map[string]aggDef{}
	def := func(signature string, make func(types []OID, result OID) Aggregator) {
		m[signature] = aggDef{strict: true, make: make}
	}
	m["count()"] = aggDef{make: func([]OID, OID) Aggregator { return &counter{} }}
	def("count(any)", func([]OID, OID) Aggregator { return &counter{} })
	for _, t := range []string{"int2", "int4", "int8", "float4", "float8", "numeric", "text", "bpchar", "date", "timestamp",
		"timestamptz", "time", "interval", "oid", "anyarray", "pg_lsn", "inet"} {
		def("min("+t+")", func(types []OID, _ OID) Aggregator { return &extremum{t: types[0], sign: -1} })
		def("max("+t+")", func(types []OID, _ OID) Aggregator { return &extremum{t: types[0], sign: 1} })
	}
	for _, t := range []string{"int2", "int4"} {
		def("sum("+t+")", func([]OID, OID) Aggregator { return &intSum{finish: sumToInt8} })
	}
	def("sum(int8)", func([]OID, OID) Aggregator { return &intSum{finish: sumToNumeric} })
	def("sum(numeric)", func([]OID, OID) Aggregator { return &numericSum{} })
	def("avg(numeric)", func([]OID, OID) Aggregator { return &numericSum{average: true} })
	def("sum(float8)", func([]OID, OID) Aggregator { return &plainSum{} })
	def("sum(float4)", func([]OID, OID) Aggregator { return &plainSum{single: true} })
	def("sum(interval)", func([]OID, OID) Aggregator { return &intervalSum{} })
	def("avg(interval)", func([]OID, OID) Aggregator { return &intervalSum{average: true} })
	for _, t := range []string{"int2", "int4", "int8"} {
		def("avg("+t+")", func([]OID, OID) Aggregator { return &intSum{finish: intAverage} })
	}
	for _, t := range []string{"float4", "float8"} {
		def("avg("+t+")", func([]OID, OID) Aggregator { return &floatSums{finish: floatAverage} })
	}
	spreadAggregates(def)
	regressionAggregates(def)
	foldAggregates(def)
	collectAggregates(m)
	orderedAggregates(m)
	return m
}

// spreadAggregates defines variance and stddev under all their names.
func spreadAggregates(def func(string, func([]OID, OID) Aggregator)) {
	for name, kind := range map[string]struct{ population, root bool }{
		"variance": {}, "var_samp": {}, "var_pop": {population: true},
		"stddev": {root: true}, "stddev_samp": {root: true}, "stddev_pop": {population: true, root: true},
	} {
		for _, t := range []string{"int2", "int4", "int8", "numeric"} {
			def(name+"("+t+")", func([]OID, OID) Aggregator {
				return &numericVariance{population: kind.population, root: kind.root}
			})
		}
		for _, t := range []string{"float4", "float8"} {
			def(name+"("+t+")", func([]OID, OID) Aggregator {
				return &floatSums{finish: floatVariance(kind.population, kind.root)}
			})
		}
	}
}

func foldAggregates(def func(string, func([]OID, OID) Aggregator)) {
	defFold := func(signature string, op func(a, b Value) Value) {
		def(signature, func([]OID, OID) Aggregator { return &fold{op: op} })
	}
	and := func(a, b Value) Value { return datum.Bool(a.Bool() && b.Bool()) }
	defFold("bool_and(bool)", and)
	defFold("every(bool)", and)
	defFold("bool_or(bool)", func(a, b Value) Value { return datum.Bool(a.Bool() || b.Bool()) })
	for _, t := range []string{"int2", "int4", "int8"} {
		defFold("bit_and("+t+")", func(a, b Value) Value { return datum.Int(a.Int() & b.Int()) })
		defFold("bit_or("+t+")", func(a, b Value) Value { return datum.Int(a.Int() | b.Int()) })
		defFold("bit_xor("+t+")", func(a, b Value) Value { return datum.Int(a.Int() ^ b.Int()) })
	}
}

// collectAggregates defines the aggregates that collect their values. They are not strict, so they also receive nulls.
func collectAggregates(m map[string]aggDef) {
	m["string_agg(text,text)"] = aggDef{make: func([]OID, OID) Aggregator { return &stringAgg{} }}
	m["string_agg(bytea,bytea)"] = m["string_agg(text,text)"]
	m["array_agg(anynonarray)"] = aggDef{make: func(types []OID, _ OID) Aggregator { return &arrayAgg{elem: types[0]} }}
	m["array_agg(anyarray)"] = aggDef{make: func(types []OID, _ OID) Aggregator { return &arrayStack{elem: datum.ElemType(types[0])} }}
	m["json_agg(anyelement)"] = aggDef{make: func([]OID, OID) Aggregator { return &jsonAgg{} }}
	m["jsonb_agg(anyelement)"] = aggDef{make: func([]OID, OID) Aggregator { return &jsonbAgg{} }}
	m["json_object_agg(any,any)"] = aggDef{make: func([]OID, OID) Aggregator { return &jsonObjectAgg{} }}
	m["jsonb_object_agg(any,any)"] = aggDef{make: func([]OID, OID) Aggregator { return &jsonbObjectAgg{} }}
}
