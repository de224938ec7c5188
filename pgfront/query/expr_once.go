package query

// Some forms compare one operand several times: CASE x WHEN …, NULLIF, IN and the comparison of rows. They are planned
// with a copy of the operand in each comparison, so that the planner sees plain conditions. The copies of a volatile
// operand must have one value, so they share a draw.

// draw is the value of a volatile operand during one evaluation of its form.
type draw struct {
	value Value
	known bool
}

// draws are those of one form.
type draws []*draw

// share returns an operand that may be copied within the form. A row stays a row, since it is compared field by field.
func (d *draws) share(operand expr) expr {
	return rewrite(operand, func(e expr) expr {
		if !isVolatile(e) {
			return e
		}
		if _, isRow := e.(*rowExpr); isRow {
			return nil
		}
		shared := &sharedOperand{expr: e, draw: &draw{}}
		*d = append(*d, shared.draw)
		return shared
	})
}

// around completes a form that has shared its operands.
func (d draws) around(form expr) expr {
	if len(d) == 0 {
		return form
	}
	return &drawingForm{expr: form, draws: d}
}

// sharedOperand is evaluated by the first comparison that needs it.
type sharedOperand struct {
	expr
	draw *draw
}

func (o *sharedOperand) inputs() []expr      { return []expr{o.expr} }
func (o *sharedOperand) with(in []expr) expr { return &sharedOperand{expr: in[0], draw: o.draw} }

func (o *sharedOperand) eval(f *frame) (_ Value, err error) {
	if !o.draw.known {
		o.draw.value, err = o.expr.eval(f)
		o.draw.known = err == nil
	}
	return o.draw.value, err
}

// drawingForm makes the shared operands within it draw again for each evaluation.
type drawingForm struct {
	expr
	draws draws
}

func (d *drawingForm) inputs() []expr      { return []expr{d.expr} }
func (d *drawingForm) with(in []expr) expr { return d.draws.around(in[0]) }

func (d *drawingForm) eval(f *frame) (Value, error) {
	for _, operand := range d.draws {
		operand.known = false
	}
	return d.expr.eval(f)
}
