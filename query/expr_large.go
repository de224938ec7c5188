package query

import (
	"cmp"

	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/memory"
)

// SlowToEncode tells whether the text or binary form of v may take long to make.
func SlowToEncode(t OID, v Value) bool {
	return v.Kind() != datum.KindString && large(v) && !hasNames(t)
}

// large tells whether to work on v may take long: some ten thousand bytes, digits or elements.
func large(v Value) bool {
	switch v.Kind() {
	case datum.KindString:
		return len(v.Str()) >= longText
	case datum.KindNumeric:
		return !v.IsSmallNumeric() && v.Numeric().Coeff.BitLen() >= longNumber
	case datum.KindArray, datum.KindRecord, datum.KindJSON:
		if text, ok := v.JSONText(); ok && len(text) < longList {
			return false
		}
		return v.Exceeds(longList)
	}
	return false
}

// mayBeLarge tells whether some thousand values like v may fill the memory.
func mayBeLarge(v Value) bool { return len(v.Str()) >= 1<<10 || large(v) }

const (
	longText   = 16 << 10 // bytes
	longNumber = 4 << 10  // bits
	longList   = 1 << 10  // elements, at any depth
)

// copySize estimates what a function allocates for its result: as much as its arguments have. A function whose result
// can be far larger reserves that itself.
func copySize(args ...Value) (bytes int64) {
	for _, v := range args {
		bytes += int64(len(v.Str()))
		switch v.Kind() {
		case datum.KindArray: // the copy shares the contents of the elements
			bytes += int64(len(v.Array().Elems)) * datum.Null.Size()
		case datum.KindRecord: // it is mostly printed
			bytes += v.SizeUpTo(datum.MaxText)
		}
	}
	return bytes
}

// detach runs build as Limit.RunDetached does, with so many bytes reserved. Small constants are computed without a context.
func (r *run) detach(bytes int64, build func() (Value, error)) (Value, error) {
	compute := func() (Value, error) { return r.Codec.Build(bytes, build) }
	if r.Ctx == nil {
		return bounded(compute())
	}
	if err := r.Interrupted(); err != nil {
		return Value{}, err
	}
	r.hasDetached = true
	return bounded(r.env.Memory.RunDetached(r.Ctx, compute))
}

// inSession is detach for what needs the session, and so cannot be left behind. The statement can be stopped before it.
func (r *run) inSession(bytes int64, build func() (Value, error)) (Value, error) {
	if err := r.Interrupted(); err != nil {
		return Value{}, err
	}
	return bounded(r.Codec.Build(bytes, build))
}

// bounded refuses a text that is too long. Many functions can double one, so nested calls would have no limit.
func bounded(v Value, err error) (Value, error) {
	return v, cmp.Or(err, datum.CheckLength(len(v.Str())))
}

// detach calls fn, which has the call for itself: the next execution of the statement may come
// while this one goes on.
func (c *callExpr) detach(r *run, bytes int64, fn func(*builtins.Call) (Value, error)) (Value, error) {
	if c.usesSession {
		return r.inSession(bytes, func() (Value, error) { return fn(c.in(r)) })
	}
	own := c.info
	own.Statement, c.info.Memo = &r.Statement, builtins.Memo{}
	if t := datum.TypeInfo(own.Result); t != nil && t.Len > 0 { // as of length() or a comparison
		bytes = 0
	}
	v, err := r.detach(bytes, func() (Value, error) { return fn(&own) })
	if err != nil {
		return v, err
	}
	c.info.Memo = own.Memo
	if size := len(v.Str()); size >= longText { // it stays in memory as long as a cursor is on its row
		return v, r.Ledger.Set(c, int64(size), 0)
	}
	if !selectors[c.name] { // a result may have one argument many times over
		tally := memory.Tally{Room: r.Room()}
		if err = tally.Add(v); err == nil {
			err = datum.CheckDepth(v) // jsonb_set can double it
		}
	}
	return v, err
}

// selectors are functions that return a part of an argument. To measure it would take longer than to find it.
var selectors = map[string]bool{"->": true, "#>": true, "jsonb_extract_path": true}

// expensive are functions that may take long, or make a long text, for a small number.
var expensive = map[string]bool{
	"exp": true, "ln": true, "log": true, "power": true, "pow": true, "^": true, "factorial": true,
	"repeat": true, "lpad": true, "rpad": true,
}

// slowWith tells whether the call may take long because of this argument.
func (c *callExpr) slowWith(v Value) bool {
	return large(v) || c.expensive && (v.Kind() == datum.KindNumeric || v.Int() >= longText)
}

// hasNames tells whether values of the type are shown by names of the session's catalog.
func hasNames(t OID) bool {
	return datum.IsReg(t) || datum.IsReg(datum.ElemType(t)) || t == datum.RecordOID || datum.ElemType(t) == datum.RecordOID
}
