package query

import "strconv"

// Some forms compare one operand several times: CASE x WHEN …, NULLIF, IN and the comparison of rows. Normally each
// comparison gets its own copy of the operand, so that the planner sees plain conditions. Two kinds of operand are
// shared instead. A volatile operand is shared because it must have one value for all comparisons. A large operand is
// shared because its copies would multiply with each nested form.

// maxCopied is the number of nodes at which an operand starts to count as large.
const maxCopied = 500

func isLargeOperand(e expr) bool { return countNodes(e, maxCopied) == maxCopied }

// draws lists the shared operands of one form, such as a CASE or an IN.
type draws []*draw

// share returns an expression that the form may copy in place of the operand. That is a new draw if the operand is
// volatile or large, and otherwise the operand itself. A row is compared field by field, so share keeps the row and
// treats each field as an operand.
func (d *draws) share(operand expr) expr {
	return rewrite(operand, func(e expr) expr {
		if _, isRow := e.(*rowExpr); isRow {
			return nil
		}
		if !isLargeOperand(e) && !isVolatile(e) {
			return e
		}
		*d = append(*d, &draw{number: len(*d) + 1, operand: e})
		return (*d)[len(*d)-1]
	})
}

// The method around wraps a form so that its shared operands are evaluated once. It returns the form unchanged if it
// has no shared operands.
func (d draws) around(form expr) expr {
	if len(d) == 0 {
		return form
	}
	return &drawingForm{expr: form, draws: d, operands: mapped(d, func(shared *draw) expr { return shared.operand })}
}

// draw stands for an operand that several comparisons share. The first comparison that needs the operand evaluates it,
// and the others reuse the value.
type draw struct {
	leaf
	number  int
	operand expr // set by the drawingForm that is being evaluated
	value   Value
	known   bool
}

func (d *draw) typ() OID         { return d.operand.typ() }
func (d *draw) String() string   { return "$operand" + strconv.Itoa(d.number) }
func (d *draw) with([]expr) expr { return d }

func (d *draw) eval(f *frame) (_ Value, err error) {
	if !d.known {
		d.value, err = d.operand.eval(f)
		d.known = err == nil
	}
	return d.value, err
}

func isDraw(e expr) bool { _, is := e.(*draw); return is }

// drawingForm wraps a form, such as a CASE, whose comparisons share operands. It resets the draws before each
// evaluation, so that each row gets its own values.
type drawingForm struct {
	expr
	draws    draws
	operands []expr
}

func (d *drawingForm) String() string {
	return "(" + d.expr.String() + " OF " + joinStrings(d.operands) + ")"
}
func (d *drawingForm) inputs() []expr      { return append([]expr{d.expr}, d.operands...) }
func (d *drawingForm) with(in []expr) expr { return &drawingForm{in[0], d.draws, in[1:]} }

func (d *drawingForm) eval(f *frame) (Value, error) {
	for i, shared := range d.draws {
		shared.operand, shared.known = d.operands[i], false
	}
	v, err := d.expr.eval(f)
	for _, shared := range d.draws {
		shared.value, shared.known = Value{}, false
	}
	return v, err
}
