package publish

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/cmd/walle/output"
)

// row has the values of an entry by column. nil is null.
type row map[string][]byte

// parseArguments makes a row of each argument, or one row of all if they have the form COLUMN=VALUE.
func (t *target) parseArguments(args []string) (rows []row, err error) {
	if len(t.declared) > 1 && !strings.HasPrefix(strings.TrimSpace(args[0]), "{") {
		r, err := t.parseAssignments(args)
		return []row{r}, err
	}
	for i, arg := range args {
		r, err := t.parseEntry([]byte(arg))
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", i+1, err)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

func (t *target) parseAssignments(args []string) (row, error) {
	r := row{}
	for _, arg := range args {
		column, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, fmt.Errorf("expected COLUMN=VALUE or a JSON object, not %q; %s", arg, t.listColumns())
		}
		if err := t.set(r, column, []byte(value)); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (t *target) listColumns() string { return "the columns are " + strings.Join(t.declared, ", ") }

func (t *target) set(r row, column string, value []byte) error {
	if _, declared := t.types[column]; !declared && column != "entry_id" {
		return fmt.Errorf("there is no column %q to append to; %s", column, t.listColumns())
	}
	if _, repeated := r[column]; repeated {
		return fmt.Errorf("column %q is given twice", column)
	}
	r[column] = value
	return nil
}

// parseEntry parses an argument or a line. The row keeps the text.
func (t *target) parseEntry(text []byte) (row, error) {
	switch {
	case len(t.declared) == 1:
		return row{t.declared[0]: text}, nil
	case !utf8.Valid(text): // package json would replace the bytes silently
		return nil, errors.New("the text is not UTF-8")
	case !json.Valid(text) || !bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")):
		return nil, errors.New("expected a JSON object; " + t.listColumns())
	}
	r, decoder := row{}, json.NewDecoder(bytes.NewReader(text))
	_, err := decoder.Token() // the brace
	for err == nil && decoder.More() {
		var value json.RawMessage
		column, _ := decoder.Token() // if it fails, so does Decode
		if err = decoder.Decode(&value); err == nil {
			err = t.set(r, column.(string), t.valueText(value, t.types[column.(string)]))
		}
	}
	return r, err
}

// valueText converts valid JSON to the text of a value of a type. A number stays text, so it keeps all its digits.
func (t *target) valueText(value json.RawMessage, oid uint32) []byte {
	var text string
	var elements []json.RawMessage
	element, isArray := output.ElementType(t.conn.TypeMap(), oid)
	switch {
	case string(value) == "null":
		return nil
	case oid == pgtype.JSONOID, oid == pgtype.JSONBOID:
		return value
	case json.Unmarshal(value, &text) == nil:
		return []byte(text)
	case !isArray || json.Unmarshal(value, &elements) != nil:
		return value
	}
	items := make([]string, len(elements))
	for i, e := range elements {
		switch item := t.valueText(e, element); {
		case item == nil:
			items[i] = "NULL"
		case e[0] == '[' && element != pgtype.JSONOID && element != pgtype.JSONBOID: // a further dimension
			items[i] = string(t.valueText(e, oid))
		default:
			items[i] = `"` + elementEscapes.Replace(string(item)) + `"`
		}
	}
	return []byte("{" + strings.Join(items, ",") + "}")
}

var elementEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)
