package builtins

import (
	"errors"

	"github.com/cockroachdb/apd/v3"
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/regex"
)

// pathRun evaluates one path over one document.
type pathRun struct {
	call    *Call
	budget  memory.Budget  // counts the items that are kept
	doc     *datum.Outline // parsed lazily: a step must call doc.Open before it looks at a node's elements
	current *datum.JSON
	vars    *datum.JSON
	lax     bool
	// lenient lets structural errors pass: in lax mode, and within **.
	lenient bool
	probing bool // the caller only wants to know whether there is an item
	size    int  // the size of the array whose subscript is being evaluated, or -1
	depth   int  // the total depth of all ** steps that are in progress
	regexes map[*datum.PathNode]*regex.Pattern
}

// errEnough ends an evaluation that has found what it wanted.
var errEnough = errors.New("enough")

// maxDescent bounds pathRun.depth. Each filter can start again at $, so the depth can reach the product of the path's
// depth and the document's.
const maxDescent = 20_000

// pathItemSize is how many bytes each kept item counts for in the budget.
const pathItemSize = 32

type emit = func(*datum.JSON) error

// pathError returns an error that is caused by the data. A predicate treats such an error as unknown.
func pathError(code, format string, args ...any) error { return pgerror.Newf(code, format, args...) }

func (p *pathRun) next(n *datum.PathNode, v *datum.JSON, out emit) error {
	if n.Next == nil {
		return out(v)
	}
	return p.item(n.Next, v, p.lax, out)
}

// item evaluates one step of the path over v. If unwrap is true and v is an array, the step applies to each element
// instead.
func (p *pathRun) item(n *datum.PathNode, v *datum.JSON, unwrap bool, out emit) error {
	if err := p.call.Tick(); err != nil {
		return err
	}
	switch n.Kind {
	case datum.PathRoot:
		return p.next(n, p.doc.Root, out)
	case datum.PathCurrent:
		return p.next(n, p.current, out)
	case datum.PathLiteral:
		return p.next(n, n.Literal, out)
	case datum.PathVariable:
		found := p.vars.Get(n.Text)
		if found == nil {
			return pgerror.Newf(pgerrcode.UndefinedObject, "could not find jsonpath variable \"%s\"", n.Text)
		}
		return p.next(n, found, out)
	case datum.PathLast:
		return p.next(n, datum.JSONInt(int64(p.size-1)), out)
	}
	p.doc.Open(v)
	switch n.Kind {
	case datum.PathKey:
		return p.key(n, v, unwrap, out)
	case datum.PathAnyKey:
		switch {
		case v.Kind == datum.JSONObject:
			return p.each(n, v.Elems, out)
		case unwrap && v.Kind == datum.JSONArray:
			return p.unwrapped(n, v, out)
		case !p.lenient:
			return pathError(pgerrcode.SQLJSONObjectNotFound, "jsonpath wildcard member accessor can only be applied to an object")
		}
		return nil
	case datum.PathAnyElem:
		switch {
		case v.Kind == datum.JSONArray:
			return p.each(n, v.Elems, out)
		case p.lax:
			return p.next(n, v, out)
		case !p.lenient:
			return pathError(pgerrcode.SQLJSONArrayNotFound, "jsonpath wildcard array accessor can only be applied to an array")
		}
		return nil
	case datum.PathSubscript:
		return p.subscript(n, v, out)
	case datum.PathAny:
		return p.any(n, v, out)
	case datum.PathFilter:
		if unwrap && v.Kind == datum.JSONArray {
			return p.unwrapped(n, v, out)
		}
		holds, err := p.nested(n.Args[0], v)
		if err != nil || holds != isTrue {
			return err
		}
		return p.next(n, v, out)
	case datum.PathMethod:
		return p.method(n, v, unwrap, out)
	case datum.PathBinary:
		return p.binary(n, v, out)
	case datum.PathUnary:
		return p.unary(n, v, out)
	}
	holds, err := p.holds(n, v)
	if err != nil {
		return err
	}
	if holds == isUnknown {
		return p.next(n, &datum.JSON{}, out)
	}
	return p.next(n, &datum.JSON{Kind: datum.JSONBool, Bool: holds == isTrue}, out)
}

// each evaluates the steps after n for every value of a list.
func (p *pathRun) each(n *datum.PathNode, list []*datum.JSON, out emit) error {
	for _, e := range list {
		if err := p.next(n, e, out); err != nil {
			return err
		}
	}
	return nil
}

// unwrapped evaluates the step n over each element of the array v.
func (p *pathRun) unwrapped(n *datum.PathNode, v *datum.JSON, out emit) error {
	for _, e := range v.Elems {
		if err := p.item(n, e, false, out); err != nil {
			return err
		}
	}
	return nil
}

func (p *pathRun) key(n *datum.PathNode, v *datum.JSON, unwrap bool, out emit) error {
	switch {
	case v.Kind == datum.JSONObject:
		if found := v.Get(n.Text); found != nil {
			return p.next(n, found, out)
		}
		if !p.lenient {
			return pathError(pgerrcode.SQLJSONMemberNotFound, "JSON object does not contain key \"%s\"", n.Text)
		}
	case unwrap && v.Kind == datum.JSONArray:
		return p.unwrapped(n, v, out)
	case !p.lenient:
		return pathError(pgerrcode.SQLJSONMemberNotFound, "jsonpath member accessor can only be applied to an object")
	}
	return nil
}

func (p *pathRun) subscript(n *datum.PathNode, v *datum.JSON, out emit) error {
	elems := v.Elems
	if v.Kind != datum.JSONArray {
		if !p.lax {
			if p.lenient {
				return nil
			}
			return pathError(pgerrcode.SQLJSONArrayNotFound, "jsonpath array accessor can only be applied to an array")
		}
		elems = []*datum.JSON{v}
	}
	outer := p.size
	defer func() { p.size = outer }()
	for i := 0; i < len(n.Args); i += 2 {
		p.size = len(elems)
		from, err := p.index(n.Args[i], v)
		if err != nil {
			return err
		}
		to := from
		if n.Args[i+1] != nil {
			if to, err = p.index(n.Args[i+1], v); err != nil {
				return err
			}
		}
		if !p.lenient && (from < 0 || from > to || to >= len(elems)) {
			return pathError(pgerrcode.InvalidSQLJSONSubscript, "jsonpath array subscript is out of bounds")
		}
		for k := max(from, 0); k <= min(to, len(elems)-1); k++ {
			if err := p.next(n, elems[k], out); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *pathRun) index(n *datum.PathNode, v *datum.JSON) (int, error) {
	list, err := p.list(n, v, false)
	if err != nil {
		return 0, err
	}
	if len(list) != 1 || list[0].Kind != datum.JSONNumber {
		return 0, pathError(pgerrcode.InvalidSQLJSONSubscript, "jsonpath array subscript is not a single numeric value")
	}
	i, ok := datum.IntFromNumeric(datum.TruncNumeric(list[0].Number, 0))
	if !ok || i != int64(int32(i)) {
		return 0, pathError(pgerrcode.InvalidSQLJSONSubscript, "jsonpath array subscript is out of integer range")
	}
	return int(i), nil
}

// The method any implements the accessor **. It yields v and all values nested in v, as far as their depth lies
// between the step's two levels.
func (p *pathRun) any(n *datum.PathNode, v *datum.JSON, out emit) error {
	lenient := p.lenient
	defer func() { p.lenient = lenient }()
	p.lenient = true
	return p.below(n, v.Completed(), 0, out)
}

func (p *pathRun) below(n *datum.PathNode, v *datum.JSON, level int, out emit) error {
	if n.Last >= 0 && level > n.Last {
		return nil
	}
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxDescent {
		return pgerror.Newf(pgerrcode.StatementTooComplex, "stack depth limit exceeded").
			WithDetail("The ** of a jsonpath may descend %d levels together.", maxDescent)
	}
	leavesOnly := n.First < 0 && n.Last < 0
	if (n.First >= 0 && level >= n.First) || (leavesOnly && level > 0 && isScalar(v)) {
		if err := p.next(n, v, out); err != nil {
			return err
		}
	}
	for _, e := range v.Elems {
		if err := p.below(n, e, level+1, out); err != nil {
			return err
		}
	}
	return nil
}

// list evaluates n and returns its items. If unwrap is true, an array is replaced by its elements.
func (p *pathRun) list(n *datum.PathNode, v *datum.JSON, unwrap bool) ([]*datum.JSON, error) {
	probing := p.probing
	p.probing = false
	defer func() { p.probing = probing }()
	var found []*datum.JSON
	err := p.item(n, v, p.lax, func(j *datum.JSON) error {
		if !unwrap || !p.lax || j.Kind != datum.JSONArray {
			found = append(found, j)
			return p.budget.AddBytes(pathItemSize)
		}
		p.doc.Open(j)
		found = append(found, j.Elems...)
		if len(found) == len(j.Elems) { // the first array needs no count, since it is smaller than the document
			return p.budget.AddBytes(pathItemSize)
		}
		return p.budget.AddBytes(pathItemSize + int64(len(j.Elems))*8)
	})
	return found, err
}

func (p *pathRun) binary(n *datum.PathNode, v *datum.JSON, out emit) error {
	var operands [2]*apd.Decimal
	for i, side := range []string{"left", "right"} {
		list, err := p.list(n.Args[i], v, true)
		if err != nil {
			return err
		}
		if len(list) != 1 || list[0].Kind != datum.JSONNumber {
			return pathError(pgerrcode.SingletonSQLJSONItemRequired, "%s operand of jsonpath operator %s is not a single numeric value", side, n.Text)
		}
		operands[i] = list[0].Number
	}
	a, b := operands[0], operands[1]
	var d *apd.Decimal
	var err error
	switch n.Text {
	case "+":
		d = datum.AddNumeric(a, b)
	case "-":
		d = datum.SubNumeric(a, b)
	case "*":
		d = datum.MulNumeric(a, b)
	case "/":
		d, err = datum.DivNumeric(a, b)
	default:
		d, err = datum.ModNumeric(a, b)
	}
	if err == nil {
		err = datum.CheckNumeric(d)
	}
	if err != nil {
		return err
	}
	return p.next(n, &datum.JSON{Kind: datum.JSONNumber, Number: d}, out)
}

func (p *pathRun) unary(n *datum.PathNode, v *datum.JSON, out emit) error {
	list, err := p.list(n.Args[0], v, true)
	if err != nil {
		return err
	}
	for _, j := range list {
		if j.Kind != datum.JSONNumber && p.probing && n.Next == nil {
			continue
		}
		if j.Kind != datum.JSONNumber {
			return pathError(pgerrcode.SQLJSONNumberNotFound, "operand of unary jsonpath operator %s is not a numeric value", n.Text)
		}
		d := j.Number
		if n.Text == "-" {
			d = datum.NegNumeric(d)
		}
		if err := p.next(n, &datum.JSON{Kind: datum.JSONNumber, Number: d}, out); err != nil {
			return err
		}
	}
	return nil
}

func (p *pathRun) method(n *datum.PathNode, v *datum.JSON, unwrap bool, out emit) error {
	switch n.Text {
	case "type":
		name := []string{"null", "boolean", "number", "string", "array", "object"}[v.Kind]
		return p.next(n, &datum.JSON{Kind: datum.JSONString, Text: name}, out)
	case "size":
		size := 1
		if v.Kind == datum.JSONArray {
			size = len(v.Elems)
		} else if !p.lax && !p.lenient {
			return pathError(pgerrcode.SQLJSONArrayNotFound, "jsonpath item method .size() can only be applied to an array")
		}
		return p.next(n, datum.JSONInt(int64(size)), out)
	}
	if unwrap && v.Kind == datum.JSONArray {
		return p.unwrapped(n, v, out)
	}
	switch n.Text {
	case "keyvalue":
		return p.keyvalue(n, v, out)
	case "double":
		return p.double(n, v, out)
	}
	if v.Kind != datum.JSONNumber {
		return pathError(pgerrcode.NonNumericSQLJSONItem, "jsonpath item method .%s() can only be applied to a numeric value", n.Text)
	}
	f := map[string]func(*apd.Decimal) *apd.Decimal{"abs": numericAbs, "floor": numericFloor, "ceiling": numericCeil}[n.Text]
	return p.next(n, &datum.JSON{Kind: datum.JSONNumber, Number: f(v.Number)}, out)
}

func (p *pathRun) double(n *datum.PathNode, v *datum.JSON, out emit) error {
	text := v.Text
	switch v.Kind {
	case datum.JSONNumber:
		text = datum.FormatNumeric(v.Number)
	case datum.JSONString:
	default:
		return pathError(pgerrcode.NonNumericSQLJSONItem, "jsonpath item method .double() can only be applied to a string or numeric value")
	}
	f, err := datum.ParseFloat(datum.Float8OID, text)
	if err != nil || f.Float()-f.Float() != 0 {
		if v.Kind == datum.JSONNumber {
			return pathError(pgerrcode.NonNumericSQLJSONItem, "numeric argument of jsonpath item method .double() is out of range for type double precision")
		}
		return pathError(pgerrcode.NonNumericSQLJSONItem, "string argument of jsonpath item method .double() is not a valid representation of a double precision number")
	}
	if v.Kind == datum.JSONString {
		v = &datum.JSON{Kind: datum.JSONNumber, Number: datum.NumericFromFloat(f.Float(), 15)}
	}
	return p.next(n, v, out)
}

// keyvalue implements .keyvalue(), which lists the members of an object. PostgreSQL uses an object's storage offset as
// its id. Here that offset is known only for the document's root.
func (p *pathRun) keyvalue(n *datum.PathNode, v *datum.JSON, out emit) error {
	if v.Kind != datum.JSONObject {
		return pathError(pgerrcode.SQLJSONObjectNotFound, "jsonpath item method .keyvalue() can only be applied to an object")
	}
	if v != p.doc.Root {
		return pgerror.Unsupported("jsonpath item method .keyvalue() of an inner object")
	}
	for i, key := range v.Keys {
		pair := datum.NewJSONObject([]string{"id", "key", "value"},
			[]*datum.JSON{datum.JSONInt(0), {Kind: datum.JSONString, Text: key}, v.Elems[i]})
		if err := p.next(n, pair, out); err != nil {
			return err
		}
	}
	return nil
}
