package query

import "github.com/walle-log/walle/query/datum"

// A relation whose Desc is ByName is read page by page with
//
//	WHERE name > $1 ORDER BY name LIMIT n
//
// The scan tells the relation where to begin, and how many rows will be needed.

// nameCondition returns the condition of the filter that gives the lowest name to read, or nil.
func (n *scanNode) nameCondition() *call2 {
	if !n.rel.Desc().ByName {
		return nil
	}
	for _, e := range n.filter {
		c, ok := e.(*call2)
		if !ok || c.op == nil || c.name != ">" && c.name != ">=" || c.right.typ() != datum.TextOID {
			continue
		}
		if name := bareColumn(c.left); name != nil && name.index == 0 && isFixed(c.right) {
			return c
		}
	}
	return nil
}

// firstName returns the value for relation.ScanSpec.FirstName.
func (n *scanNode) firstName(f *frame) string {
	c := n.nameCondition()
	if c == nil {
		return ""
	}
	v, err := c.right.eval(f)
	switch {
	case err != nil || v.IsNull(): // the filter reports the same error if it sees a row
		return ""
	case c.name == ">":
		return v.Str() + "\x00" // the next greater text
	}
	return v.Str()
}
