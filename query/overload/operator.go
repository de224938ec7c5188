package overload

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
	"github.com/walle-log/walle/query/pgerror"
)

// Operator is a resolved operator: its declared types are concrete.
type Operator struct {
	*pgdata.Operator
	LeftType, RightType, ResultType OID
}

// FindOperator is PostgreSQL's oper(): exact match first, then the best candidate. left is
// 0 for a prefix operator.
func FindOperator(name string, left, right OID, at int32) (*Operator, error) {
	list := pgdata.Load().OperatorsByName(name)
	if op := exactOperator(list, left, right); op != nil {
		return concrete(op, left, right), nil
	}
	args := operands(left, right)
	var candidates []candidate[*pgdata.Operator]
	for _, op := range list {
		if (op.Left == 0) == (left == 0) {
			candidates = append(candidates, candidate[*pgdata.Operator]{operands(OID(op.Left), OID(op.Right)), op})
		}
	}
	matching := match(candidates, args)
	if len(matching) > 0 {
		if c, ok := choose(matching, args); ok {
			return concrete(c.what, left, right), nil
		}
		return nil, pgerror.Newf(pgerrcode.AmbiguousFunction, "operator is not unique: %s", OperatorText(name, left, right)).
			WithHint("Could not choose a best candidate operator. You might need to add explicit type casts.").At(at)
	}
	hint := "No operator matches the given name and argument types. You might need to add explicit type casts."
	if left == 0 {
		hint = "No operator matches the given name and argument type. You might need to add an explicit type cast."
	}
	return nil, pgerror.Newf(pgerrcode.UndefinedFunction, "operator does not exist: %s", OperatorText(name, left, right)).WithHint("%s", hint).At(at)
}

func operands(left, right OID) []OID {
	if left == 0 {
		return []OID{right}
	}
	return []OID{left, right}
}

func OperatorText(name string, left, right OID) string {
	if left == 0 {
		return name + " " + datum.TypeName(right)
	}
	return datum.TypeName(left) + " " + name + " " + datum.TypeName(right)
}

// exactOperator finds the operator with exactly these operand types. An operand of unknown type takes the type of the
// other operand.
func exactOperator(list []*pgdata.Operator, left, right OID) *pgdata.Operator {
	if left == datum.UnknownOID && right != datum.UnknownOID {
		left = right
	} else if right == datum.UnknownOID && left != 0 {
		right = left
	}
	for _, op := range list {
		if OID(op.Left) == left && OID(op.Right) == right {
			return op
		}
	}
	return nil
}

// concrete puts the operands' types in the place of polymorphic ones.
func concrete(op *pgdata.Operator, left, right OID) *Operator {
	out := &Operator{Operator: op, LeftType: OID(op.Left), RightType: OID(op.Right), ResultType: OID(op.Result)}
	if r, ok := resolvePolymorphic(operands(out.LeftType, out.RightType), operands(left, right), out.ResultType); ok {
		out.ResultType = r.result
		out.RightType = r.args[len(r.args)-1]
		if out.LeftType != 0 {
			out.LeftType = r.args[0]
		}
	}
	return out
}
