package query

import (
	"slices"

	"github.com/walle-log/walle/pgfront/query/relation"
)

// Among the entries of one key, version rises with entry_id. So a scan of one key has the order of its versions, and a
// condition on them bounds it.

// versionColumn returns the column of the version if the scan looks up a single key; else -1.
func (n *scanNode) versionColumn() int {
	key, terms := n.rel.Desc().Key, keyTermsOf(n.keyCondition())
	if key == nil || key.Version == 0 || n.follow || len(terms) != 1 || terms[0].op != "=" {
		return -1
	}
	return key.Version
}

// versionBound reads a condition as "version op value"; value is nil if it is any other.
func versionBound(e expr, version int) (op string, value expr) {
	isVersion := func(e expr) bool {
		c, ok := withoutWidening(e).(*column)
		return ok && c.index == version
	}
	c, ok := e.(*call2)
	switch {
	case !ok || c.op == nil || !slices.Contains([]string{"=", "<", "<=", ">", ">="}, c.name):
	case isVersion(c.left) && isNumber(c.right.typ()) && isFixed(c.right):
		return c.name, c.right
	case isVersion(c.right) && isNumber(c.left.typ()) && isFixed(c.left):
		return commuted(c.name), c.left
	}
	return "", nil
}

// versionSpan returns the versions that the filter of a scan of one key lets through; nil if it does not bound them.
func (n *scanNode) versionSpan(f *frame) *relation.Span {
	version := n.versionColumn()
	if version < 0 {
		return nil
	}
	span := relation.FullSpan()
	for _, e := range n.filter {
		if op, value := versionBound(e, version); value != nil {
			if v, err := value.eval(f); err == nil && !v.IsNull() { // the filter has the same error, if it comes to that
				span = span.Intersect(entriesOf(op, v))
			}
		}
	}
	if span.Full() {
		return nil
	}
	return &span
}
