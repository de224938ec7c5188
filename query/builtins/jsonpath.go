package builtins

import (
	"errors"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/query/regex"
)

// compiledPath is the state that a call caches for its path argument.
type compiledPath struct {
	path    *datum.Path
	regexes map[*datum.PathNode]*regex.Pattern
	probed  datum.Outline // reused for each document when only the existence of an item matters
}

func pathOf(c *Call, text string) (*compiledPath, error) {
	return memoized(&c.Memo, text, "", func(text, _ string) (*compiledPath, error) {
		path, err := c.Codec.ParsePath(text)
		return &compiledPath{path: path, regexes: map[*datum.PathNode]*regex.Pattern{}}, err
	})
}

var noVariables = &datum.JSON{Kind: datum.JSONObject}

// pathItems evaluates a path over a document, and passes the resulting items to the function out. v holds the SQL
// arguments: the document, the path, and optionally the variables and the flag silent. In silent mode, an error in the
// data only makes ok false. The parameter probing says that the caller only asks whether there is an item, and keeps none.
// An item may be an array or object whose elements are not parsed yet: see datum.Outline.
func pathItems(c *Call, v []Value, silent, probing bool, out emit) (ok bool, err error) {
	compiled, err := pathOf(c, v[1].Str())
	if err != nil {
		return false, err
	}
	p := &pathRun{call: c, budget: c.NewGrowingBudget("path"), doc: &compiled.probed, vars: noVariables,
		lax: !compiled.path.Strict, probing: probing && !compiled.path.Strict, size: -1, regexes: compiled.regexes}
	if probing {
		defer p.doc.Reset()
	} else { // the caller keeps the items
		p.doc = new(datum.Outline)
	}
	p.doc.Begin(v[0])
	p.lenient, p.current = p.lax, p.doc.Root
	if len(v) > 2 {
		if p.vars = v[2].JSON(); p.vars.Kind != datum.JSONObject {
			return false, pgerror.Newf(pgerrcode.InvalidParameterValue, "\"vars\" argument is not an object").
				WithDetail("Jsonpath parameters should be encoded as key-value pairs of \"vars\" object.")
		}
	}
	silent = silent || len(v) > 3 && v[3].Bool()
	err = p.item(compiled.path.Root, p.doc.Root, p.lax, out)
	switch {
	case err == nil || errors.Is(err, errEnough):
		return true, nil
	case silent && ofData(err):
		return false, nil
	}
	return false, err
}

// pathList returns the items of pathItems as a list. ok has the same meaning as there.
func pathList(c *Call, v []Value, silent bool) (list []*datum.JSON, ok bool, err error) {
	kept := c.NewGrowingBudget("path")
	ok, err = pathItems(c, v, silent, false, func(j *datum.JSON) error {
		list = append(list, j.Completed())
		return kept.AddBytes(pathItemSize)
	})
	return list, ok, err
}

// pathExists is @? and jsonb_path_exists. In lax mode the first item decides.
func pathExists(silent bool) FnN {
	return func(c *Call, v []Value) (Value, error) {
		compiled, err := pathOf(c, v[1].Str())
		if err != nil {
			return Value{}, err
		}
		found := false
		ok, err := pathItems(c, v, silent, true, func(*datum.JSON) error {
			found = true
			if !compiled.path.Strict {
				return errEnough
			}
			return nil
		})
		if err != nil || !ok {
			return Value{}, err
		}
		return datum.Bool(found), nil
	}
}

// pathMatch is @@ and jsonb_path_match: the path is a predicate.
func pathMatch(silent bool) FnN {
	return func(c *Call, v []Value) (Value, error) {
		list, ok, err := pathList(c, v, silent)
		if err != nil {
			return Value{}, err
		}
		if ok && len(list) == 1 {
			switch list[0].Kind {
			case datum.JSONBool:
				return datum.Bool(list[0].Bool), nil
			case datum.JSONNull:
				return Value{}, nil
			}
		}
		if silent || len(v) > 3 && v[3].Bool() {
			return Value{}, nil
		}
		return Value{}, pgerror.Newf(pgerrcode.SingletonSQLJSONItemRequired, "single boolean result is expected")
	}
}

func pathQueryFirst(c *Call, v []Value) (Value, error) {
	list, _, err := pathList(c, v, false)
	if err != nil || len(list) == 0 {
		return Value{}, err
	}
	return datum.JSONValue(list[0]), nil
}

func pathQueryArray(c *Call, v []Value) (Value, error) {
	list, _, err := pathList(c, v, false)
	if err != nil {
		return Value{}, err
	}
	return datum.JSONValue(array(list)), nil
}

func pathQuery(c *Call, v []Value) (SetRows, error) {
	list, _, err := pathList(c, v, false)
	if err != nil {
		return nil, err
	}
	values := make([]Value, len(list))
	for i, j := range list {
		values[i] = datum.JSONValue(j)
	}
	return listRows(values), nil
}

func binaryOf(f FnN) Fn2 {
	return func(c *Call, a, b Value) (Value, error) { return f(c, []Value{a, b}) }
}

func jsonpathFunctions() map[string]any {
	m := map[string]any{
		"jsonb_path_exists_opr": binaryOf(pathExists(true)), "jsonb_path_match_opr": binaryOf(pathMatch(true)),
	}
	for _, suffix := range []string{"", "_tz"} {
		m["jsonb_path_exists"+suffix], m["jsonb_path_match"+suffix] = pathExists(false), pathMatch(false)
		m["jsonb_path_query_first"+suffix], m["jsonb_path_query_array"+suffix] = FnN(pathQueryFirst), FnN(pathQueryArray)
	}
	return m
}
