package query

import (
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/overload"
)

// relabel gives a value another type of the same representation.
type relabel struct {
	arg    expr
	t      OID
	typmod int32
}

// newRelabel returns e as type t. Between the signed int4 and the unsigned OID types, it converts the sign.
func newRelabel(e expr, t OID) expr {
	if c, ok := e.(*constant); ok {
		return newConstant(relabeled(c.value, t), t)
	}
	return &relabel{arg: e, t: t, typmod: -1}
}

func relabeled(v Value, t OID) Value {
	if v.Kind() != datum.KindInt {
		return v
	}
	switch {
	case t == datum.Int4OID:
		return datum.Int(int64(int32(v.Int())))
	case t == datum.OIDOID || datum.IsReg(t):
		return datum.Int(int64(uint32(v.Int())))
	}
	return v
}

func (r *relabel) typ() OID { return r.t }

func (r *relabel) eval(f *frame) (Value, error) {
	v, err := r.arg.eval(f)
	return relabeled(v, r.t), err
}

func (r *relabel) String() string      { return r.arg.String() + "::" + datum.TypeName(r.t) }
func (r *relabel) inputs() []expr      { return []expr{r.arg} }
func (r *relabel) with(in []expr) expr { return &relabel{arg: in[0], t: r.t, typmod: r.typmod} }

// textCast converts a value through its text form: it calls the output function of one type, and then the input
// function of the other type.
type textCast struct {
	arg expr
	t   OID
}

func (c *textCast) typ() OID { return c.t }

func (c *textCast) eval(f *frame) (Value, error) {
	v, err := c.arg.eval(f)
	if err != nil || v.IsNull() {
		return Value{}, err
	}
	source := c.arg.typ()
	if datum.Category(c.t) == 'S' && v.Kind() == datum.KindString && datum.Category(source) == 'S' && c.t != datum.NameOID {
		return v, nil
	}
	if large(v) {
		return c.large(f.run, v)
	}
	return f.run.env.parseText(f.run.Codec, c.t, f.run.Codec.Text(source, v))
}

func (c *textCast) large(r *run, v Value) (Value, error) {
	cast := func() (Value, error) { return r.env.parseText(r.Codec, c.t, r.Codec.Text(c.arg.typ(), v)) }
	if hasNames(c.arg.typ()) || hasNames(c.t) {
		return r.inSession(copySize(v), cast)
	}
	return r.detach(copySize(v), cast)
}

func (c *textCast) String() string      { return c.arg.String() + "::" + datum.TypeName(c.t) }
func (c *textCast) inputs() []expr      { return []expr{c.arg} }
func (c *textCast) with(in []expr) expr { return &textCast{arg: in[0], t: c.t} }

// slot is an expression whose value its owner sets before each evaluation, for example to each element of an array in
// turn.
type slot struct {
	leaf
	value Value
	t     OID
}

func (s *slot) typ() OID                   { return s.t }
func (s *slot) eval(*frame) (Value, error) { return s.value, nil }
func (s *slot) String() string             { return "$elem" }
func (s *slot) with([]expr) expr           { return s }

// arrayCast converts an array element by element. It puts each element into slot, and then evaluates the expression
// elem, which reads slot.
type arrayCast struct {
	arg  expr
	slot *slot
	elem expr
	t    OID
}

func (c *arrayCast) typ() OID { return c.t }

func (c *arrayCast) eval(f *frame) (Value, error) {
	v, err := c.arg.eval(f)
	if err != nil || v.IsNull() {
		return Value{}, err
	}
	a := v.Array()
	out := &datum.Array{Elem: datum.ElemType(c.t), Dims: a.Dims, Elems: make([]Value, len(a.Elems))}
	defer clearSlots(c.slot)
	tally := memory.Tally{Room: f.run.Room()}
	for i, e := range a.Elems {
		if err := f.run.Tick(); err != nil {
			return Value{}, err
		}
		c.slot.value = e
		if out.Elems[i], err = c.elem.eval(f); err != nil {
			return Value{}, err
		}
		if err := tally.Add(out.Elems[i]); err != nil {
			return Value{}, err
		}
	}
	return datum.ArrayValue(out), nil
}

func (c *arrayCast) String() string { return c.arg.String() + "::" + datum.TypeName(c.t) }
func (c *arrayCast) inputs() []expr { return []expr{c.arg} }
func (c *arrayCast) with(in []expr) expr {
	return &arrayCast{arg: in[0], slot: c.slot, elem: c.elem, t: c.t}
}

// modifier fits a value to a type modifier: varchar(n), numeric(p, s) …
type modifier struct {
	arg      expr
	t        OID
	typmod   int32
	explicit bool
}

// applyTypmod adds a node that fits e to typmod, if one is needed. A value that is going to be stored always gets the
// node, because its column may have been widened since the statement was planned.
func (a *analyzer) applyTypmod(e expr, t OID, typmod int32, ctx overload.CastContext) expr {
	if typmod < 0 || typmodOf(e) == typmod && e.typ() == t && ctx != overload.AssignmentCast {
		return e
	}
	m := &modifier{arg: e, t: t, typmod: typmod, explicit: ctx == overload.ExplicitCast}
	if c, ok := e.(*constant); ok && datum.PaddedSize(c.value, t, typmod) < datum.SmallValue+c.value.Size() {
		if v, err := datum.Fit(c.value, t, typmod, m.explicit); err == nil && !outgrows(v, m.inputs()) {
			return &constant{value: v, t: t, typmod: typmod}
		}
	}
	return m
}

func (m *modifier) typ() OID { return m.t }

func (m *modifier) eval(f *frame) (Value, error) {
	v, err := m.arg.eval(f)
	if err != nil {
		return Value{}, err
	}
	return f.run.Codec.Fit(v, m.t, m.typmod, m.explicit)
}

func (m *modifier) String() string { return m.arg.String() + "::" + datum.FormatType(m.t, m.typmod) }
func (m *modifier) inputs() []expr { return []expr{m.arg} }
func (m *modifier) with(in []expr) expr {
	out := *m
	out.arg = in[0]
	return &out
}
