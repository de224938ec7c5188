package datum

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// maxValueDepth bounds the rows, arrays and JSON values within each other that a statement may build.
const maxValueDepth = 2 * maxJSONDepth

// CheckDepth refuses a value that is nested too deep. All that copies, compares or prints a value is recursive, and a
// stack that overflows ends the process. The parsers bound their own results, so this is for the places where a
// statement can feed a result back in without end.
func CheckDepth(v Value) error {
	if v.deeperThan(maxValueDepth) {
		return pgerror.Newf(pgerrcode.StatementTooComplex, "stack depth limit exceeded").
			WithDetail("A value may be nested %d deep.", maxValueDepth)
	}
	return nil
}

func (v Value) deeperThan(levels int) bool {
	var parts []Value
	switch v.kind {
	case KindArray:
		parts = v.Array().Elems
	case KindRecord:
		parts = v.Record().Fields
	case KindJSON:
		_, isText := v.JSONText()
		return !isText && v.JSON().deeperThan(levels)
	}
	return levels < 0 || slices.ContainsFunc(parts, func(part Value) bool { return part.deeperThan(levels - 1) })
}

func (j *JSON) deeperThan(levels int) bool {
	return levels < 0 || slices.ContainsFunc(j.Elems, func(e *JSON) bool { return e.deeperThan(levels - 1) })
}
