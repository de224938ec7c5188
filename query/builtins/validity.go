package builtins

import (
	"errors"
	"slices"
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// These functions tell whether a text is valid input for a type. A cast of an invalid text would fail the statement
// instead.

func validityFunctions() map[string]any {
	return map[string]any{
		"pg_input_is_valid(text,text)": inputIsValid, "walle.json(bytea)": entryAsJSON, "walle.json(text)": jsonOrNull,
	}
}

// unlessInvalid returns nil for an error about invalid input. It returns other errors, such as a lack of memory,
// unchanged.
func unlessInvalid(err error) error {
	told, ok := errors.AsType[*pgerror.Error](err)
	if ok && (pgerrcode.IsDataException(told.Code) || pgerrcode.IsSyntaxErrororAccessRuleViolation(told.Code) ||
		told.Code == pgerrcode.InvalidSchemaName) {
		return nil
	}
	return err
}

// namedType is the type that pg_input_is_valid was last asked about.
type namedType struct {
	oid    OID
	typmod int32
}

func inputIsValid(c *Call, input, name Value) (Value, error) {
	t, err := memoized(&c.Memo, name.Str(), "", func(name, _ string) (namedType, error) {
		oid, typmod, err := c.Catalog.ParseType(name)
		return namedType{oid, typmod}, err
	})
	if err != nil {
		return Value{}, err
	}
	_, err = c.Codec.ParseModifiedText(t.oid, t.typmod, input.Str())
	return datum.Bool(err == nil), unlessInvalid(err)
}

// jsonOrNull is walle.json. A document beyond the limits of jsonb is null too, so that no entry can fail a scan.
func jsonOrNull(c *Call, data Value) (Value, error) {
	if !utf8.ValidString(data.Str()) {
		return Value{}, nil
	}
	v, err := c.Codec.ParseArgument(datum.JSONBOID, data.Str())
	if pgerror.HasCode(err, pgerrcode.StatementTooComplex, pgerrcode.ProgramLimitExceeded) {
		return Value{}, nil
	}
	return v, unlessInvalid(err)
}

// IsJSON makes IS JSON for documents of some kinds, with or without UNIQUE KEYS.
func IsJSON(kinds []datum.JSONKind, uniqueKeys bool) Fn1 {
	return func(_ *Call, v Value) (Value, error) {
		if v.Kind() == datum.KindJSON {
			return datum.Bool(slices.Contains(kinds, v.JSON().Kind)), nil
		}
		kind, valid := datum.KindOfJSON(v.Str())
		matches := valid && slices.Contains(kinds, kind) && utf8.ValidString(v.Str())
		if !matches || !uniqueKeys {
			return datum.Bool(matches), nil
		}
		j, err := datum.ParseRawJSON(v.Str())
		return datum.Bool(err == nil && !repeatsKey(j)), unlessInvalid(err)
	}
}

func repeatsKey(j *datum.JSON) bool {
	distinct := slices.Compact(slices.Sorted(slices.Values(j.Keys)))
	return len(distinct) < len(j.Keys) || slices.ContainsFunc(j.Elems, repeatsKey)
}
