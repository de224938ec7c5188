package builtins

import (
	"unicode/utf8"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// encodingOf finds an encoding by its name. The parameter what describes the argument in the error message.
func encodingOf(what string, name Value) (*datum.Encoding, error) {
	if e := datum.FindEncoding(name.Str()); e != nil {
		return e, nil
	}
	return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid %s name \"%s\"", what, name.Str())
}

func convertFrom(_ *Call, data, name Value) (Value, error) {
	e, err := encodingOf("source encoding", name)
	if err != nil {
		return Value{}, err
	}
	text, err := e.Decode(data.Bytes())
	return datum.Bytes(text), err
}

func convertTo(_ *Call, text, name Value) (Value, error) {
	e, err := encodingOf("destination encoding", name)
	if err != nil {
		return Value{}, err
	}
	data, err := e.Encode(text.Bytes())
	return datum.Bytes(data), err
}

// convert converts a text from one encoding to another, with UTF-8 as the intermediate form.
func convert(_ *Call, v []Value) (Value, error) {
	from, err := encodingOf("source encoding", v[1])
	if err != nil {
		return Value{}, err
	}
	to, err := encodingOf("destination encoding", v[2])
	if err != nil {
		return Value{}, err
	}
	text, err := from.Decode(v[0].Bytes())
	if err != nil {
		return Value{}, err
	}
	data, err := to.Encode(text)
	return datum.Bytes(data), err
}

func lengthIn(_ *Call, data, name Value) (Value, error) {
	e, err := encodingOf("encoding", name)
	if err != nil {
		return Value{}, err
	}
	text, err := e.Decode(data.Bytes())
	return datum.Int(int64(utf8.RuneCount(text))), err
}

func encodingFunctions() map[string]any {
	return map[string]any{
		"pg_convert_from": Fn2(convertFrom), "pg_convert_to": Fn2(convertTo), "pg_convert": FnN(convert),
		"length_in_encoding": Fn2(lengthIn), "getdatabaseencoding": constantValue(datum.String("UTF8")),
		"PG_encoding_to_char": Fn1(func(_ *Call, n Value) (Value, error) {
			if e := datum.EncodingNumber(n.Int()); e != nil {
				return datum.String(e.Name), nil
			}
			return datum.String(""), nil
		}),
		"PG_char_to_encoding": Fn1(func(_ *Call, name Value) (Value, error) {
			if e := datum.FindEncoding(name.Str()); e != nil {
				return datum.Int(int64(e.Number)), nil
			}
			return datum.Int(-1), nil
		}),
		"pg_encoding_max_length_sql": Fn1(func(_ *Call, n Value) (Value, error) {
			if e := datum.EncodingNumber(n.Int()); e != nil {
				return datum.Int(int64(e.MaxBytes())), nil
			}
			return Value{}, nil
		}),
	}
}
