package datum

import (
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/pgerror"
)

// maxValueDepth bounds how deeply a statement may nest rows, arrays and JSON values.
const maxValueDepth = 2 * maxJSONDepth

// CheckDepth refuses a value that is nested too deeply. Copying, comparing and printing a value are recursive, and a
// stack overflow ends the process. The parsers limit the depth of their own results, so this check is needed only
// where a statement can repeatedly feed a result back in.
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
