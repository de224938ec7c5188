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

// large reports whether v is big enough that a function may take long on it. The constants below give the limits.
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

// mayBeLarge reports whether a few thousand values of v's size could exhaust the memory.
func mayBeLarge(v Value) bool { return len(v.Str()) >= 1<<10 || large(v) }

const (
	longText   = 16 << 10 // bytes
	longNumber = 4 << 10  // bits
	longList   = 1 << 10  // elements, at any depth
)

// copySize estimates the memory for a function's result as the size of its arguments. A function whose result can be
// far larger must reserve that memory itself.
func copySize(args ...Value) (bytes int64) {
	for _, v := range args {
		bytes += int64(len(v.Str()))
		switch v.Kind() {
		case datum.KindArray: // the copy shares the contents of the elements
			bytes += int64(len(v.Array().Elems)) * datum.Null.Size()
		case datum.KindRecord: // a function of a record usually prints it
			bytes += v.SizeUpTo(datum.MaxText)
		}
	}
	return bytes
}

// detach reserves bytes, and runs build through Limit.RunDetached, so that a cancelled statement need not wait for it.
// A run without a context calls build directly. The planner uses such a run to fold small constants.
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

// inSession is like detach for a computation that needs the session. Such a computation cannot be abandoned, so the
// statement can be cancelled only before it starts.
func (r *run) inSession(bytes int64, build func() (Value, error)) (Value, error) {
	if err := r.Interrupted(); err != nil {
		return Value{}, err
	}
	return bounded(r.Codec.Build(bytes, build))
}

// bounded refuses a text that is too long. Many functions can double the length of a text, so nested calls would
// otherwise have no limit.
func bounded(v Value, err error) (Value, error) {
	return v, cmp.Or(err, datum.CheckLength(len(v.Str())))
}

// detach calls fn with a private copy of the call's state. If the statement is cancelled, fn may still be running when
// the next execution begins.
func (c *callExpr) detach(r *run, bytes int64, fn func(*builtins.Call) (Value, error)) (Value, error) {
	if c.usesSession {
		return r.inSession(bytes, func() (Value, error) { return fn(c.in(r)) })
	}
	own := c.info
	own.Statement, c.info.Memo = &r.Statement, builtins.Memo{}
	// A result of fixed size, such as that of length() or of a comparison, needs no reservation.
	if t := datum.TypeInfo(own.Result); t != nil && t.Len > 0 {
		bytes = 0
	}
	v, err := r.detach(bytes, func() (Value, error) { return fn(&own) })
	if err != nil {
		return v, err
	}
	c.info.Memo = own.Memo
	// Count the result, which stays in memory while a cursor is on this row.
	if size := len(v.Str()); size >= longText {
		return v, r.Ledger.Set(c, int64(size), 0)
	}
	if !selectors[c.name] { // the result may contain an argument many times
		tally := memory.Tally{Room: r.Room()}
		if err = tally.Add(v); err == nil {
			err = datum.CheckDepth(v) // jsonb_set can double the depth
		}
	}
	return v, err
}

// selectors are functions that return a part of an argument. Their results are not measured, which would take longer
// than the function itself.
var selectors = map[string]bool{"->": true, "#>": true, "jsonb_extract_path": true}

// expensive lists the functions that may take long, or return a long text, even for a small argument.
var expensive = map[string]bool{
	"exp": true, "ln": true, "log": true, "power": true, "pow": true, "^": true, "factorial": true,
	"repeat": true, "lpad": true, "rpad": true,
}

// slowWith tells whether the call may take long because of this argument.
func (c *callExpr) slowWith(v Value) bool {
	return large(v) || c.expensive && (v.Kind() == datum.KindNumeric || v.Int() >= longText)
}

// hasNames reports whether printing a value of the type may need names from the session's catalog, as regclass does.
func hasNames(t OID) bool {
	return datum.IsReg(t) || datum.IsReg(datum.ElemType(t)) || t == datum.RecordOID || datum.ElemType(t) == datum.RecordOID
}
