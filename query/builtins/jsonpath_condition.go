package builtins

import (
	"cmp"
	"errors"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/regex"
)

// truth is a value of three-valued logic: true, false or unknown.
type truth uint8

const (
	isFalse truth = iota
	isTrue
	isUnknown
)

func truthOf(b bool) truth {
	if b {
		return isTrue
	}
	return isFalse
}

// nested evaluates the condition of a filter, in which @ stands for v.
func (p *pathRun) nested(n *datum.PathNode, v *datum.JSON) (truth, error) {
	outer := p.current
	p.current = v
	defer func() { p.current = outer }()
	return p.holds(n, v)
}

func (p *pathRun) holds(n *datum.PathNode, v *datum.JSON) (truth, error) {
	switch n.Kind {
	case datum.PathAnd, datum.PathOr:
		decides := truthOf(n.Kind == datum.PathOr)
		left, err := p.holds(n.Args[0], v)
		if err != nil || left == decides {
			return left, err
		}
		right, err := p.holds(n.Args[1], v)
		if err != nil || right == decides || left != isUnknown {
			return right, err
		}
		return left, nil
	case datum.PathNot:
		t, err := p.holds(n.Args[0], v)
		if err != nil || t == isUnknown {
			return t, err
		}
		return truthOf(t == isFalse), nil
	case datum.PathUnknown:
		t, err := p.holds(n.Args[0], v)
		return truthOf(t == isUnknown), err
	case datum.PathExists:
		return p.exists(n.Args[0], v)
	case datum.PathCompare:
		return p.predicate(n, v, true, func(a, b *datum.JSON) (truth, error) { return compareItems(n.Text, a, b), nil })
	case datum.PathStarts:
		return p.predicate(n, v, false, func(a, b *datum.JSON) (truth, error) {
			if a.Kind != datum.JSONString || b.Kind != datum.JSONString {
				return isUnknown, nil
			}
			return truthOf(strings.HasPrefix(a.Text, b.Text)), nil
		})
	}
	return p.predicate(n, v, false, func(a, _ *datum.JSON) (truth, error) { return p.likeRegex(n, a) })
}

// ofData reports whether an error is caused by the document's content. Such an error makes a predicate unknown.
func ofData(err error) bool {
	var e *pgerror.Error
	return errors.As(err, &e) && !pgerror.HasCode(e, pgerrcode.FeatureNotSupported, pgerrcode.OutOfMemory,
		pgerrcode.StatementTooComplex, pgerrcode.UndefinedObject, pgerrcode.InvalidRegularExpression)
}

func (p *pathRun) exists(n *datum.PathNode, v *datum.JSON) (truth, error) {
	probing := p.probing
	p.probing = p.lax
	defer func() { p.probing = probing }()
	found := isFalse
	err := p.item(n, v, p.lax, func(*datum.JSON) error {
		found = isTrue
		if p.lax {
			return errEnough
		}
		return nil
	})
	switch {
	case err == nil || err == errEnough:
		return found, nil
	case ofData(err):
		return isUnknown, nil
	}
	return isUnknown, err
}

// predicate tests all pairs of items of the two operands. Lax mode stops at the first pair that passes. Strict mode
// tests all pairs, to find errors.
func (p *pathRun) predicate(n *datum.PathNode, v *datum.JSON, unwrapRight bool, test func(a, b *datum.JSON) (truth, error)) (truth, error) {
	left, err := p.list(n.Args[0], v, true)
	right := []*datum.JSON{nil}
	if err == nil && len(n.Args) > 1 {
		right, err = p.list(n.Args[1], v, unwrapRight)
	}
	if err != nil {
		if ofData(err) {
			err = nil
		}
		return isUnknown, err
	}
	result := isFalse
	for _, a := range left {
		for _, b := range right {
			t, err := test(a, b)
			switch err = cmp.Or(err, p.call.Tick()); {
			case err != nil:
				return isUnknown, err
			case t == isUnknown && !p.lax:
				return isUnknown, nil
			case t == isTrue && p.lax:
				return isTrue, nil
			case t == isTrue, t == isUnknown && result == isFalse:
				result = t
			}
		}
	}
	return result, nil
}

func compareItems(op string, a, b *datum.JSON) truth {
	if a.Kind != b.Kind {
		if a.Kind == datum.JSONNull || b.Kind == datum.JSONNull {
			return truthOf(op == "!=")
		}
		return isUnknown
	}
	if a.Kind == datum.JSONArray || a.Kind == datum.JSONObject {
		return isUnknown
	}
	c := datum.CompareJSON(a, b)
	if a.Kind == datum.JSONString {
		c = strings.Compare(a.Text, b.Text)
	}
	switch op {
	case "==":
		return truthOf(c == 0)
	case "!=":
		return truthOf(c != 0)
	case "<":
		return truthOf(c < 0)
	case "<=":
		return truthOf(c <= 0)
	case ">":
		return truthOf(c > 0)
	}
	return truthOf(c >= 0)
}

func (p *pathRun) likeRegex(n *datum.PathNode, v *datum.JSON) (truth, error) {
	if v.Kind != datum.JSONString {
		return isUnknown, nil
	}
	re := p.regexes[n]
	if re == nil {
		flags := strings.NewReplacer("s", "", "m", "").Replace(n.Flags)
		switch dot, lines := strings.Contains(n.Flags, "s"), strings.Contains(n.Flags, "m"); {
		case !dot && lines:
			flags += "n"
		case !dot:
			flags += "p"
		case lines:
			flags += "w"
		}
		var err error
		if re, err = regex.Compile(p.call.Statement, n.Text, flags); err != nil {
			return isUnknown, err
		}
		p.regexes[n] = re
	}
	found, err := re.Match(p.call.Statement, v.Text)
	return truthOf(found), err
}
