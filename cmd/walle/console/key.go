package console

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/walle-log/walle/internal/pghost"
)

// The search field takes a key as well as a condition, so that users can paste an id from a log or a ticket. The page
// says when it has taken the text for a key.

// keyColumn returns the stream's key, or nil.
func keyColumn(ctx context.Context, s *session, stream string, columns []column) (*column, error) {
	names, err := selectAll[struct{ Name string }](ctx, s,
		"SELECT key FROM walle.streams WHERE key IS NOT NULL AND name = "+literal(stream))
	for _, c := range columns {
		if len(names) > 0 && c.Name == names[0].Name {
			return &c, nil
		}
	}
	return nil, err
}

var (
	// signOfCondition matches text that looks like a condition. A quote counts only at the beginning of a word, so
	// O'Neil is a key.
	signOfCondition = regexp.MustCompile(`(?i)[=<>~?()]|(^|\s)['"]|::|&&|[@^]@|--|/\*|^(true|false)$|` +
		`(^|\s)(and|or|not|is|isnull|notnull|like|ilike|similar|between|case)([\s'"]|$)`)
	quoted = regexp.MustCompile(`^'([^']|'')*'$|^"([^"]|"")*"$`)
)

// maybeKey returns the key that a text stands for, if it does not look like a condition on these columns.
func maybeKey(text string, columns []column) (key string, ok bool) {
	isCondition := func(c column) bool {
		return c.OID == pgtype.BoolOID && (strings.EqualFold(text, c.Name) || text == identifier(c.Name))
	}
	switch {
	case slices.ContainsFunc(columns, isCondition):
		return "", false
	case quoted.MatchString(text):
		mark := text[:1]
		return strings.ReplaceAll(text[1:len(text)-1], mark+mark, mark), true
	}
	return text, !signOfCondition.MatchString(text)
}

var word = regexp.MustCompile(`[\pL\pN_]+`)

func namesColumn(text string, columns []column) bool {
	words := word.FindAllString(strings.ToLower(text), -1)
	return slices.ContainsFunc(columns, func(c column) bool { return slices.Contains(words, strings.ToLower(c.Name)) })
}

// equals returns the condition that the column has a value.
func (c column) equals(text string) string {
	if c.OID == pgtype.ByteaOID && !strings.HasPrefix(text, `\x`) {
		text = strings.ReplaceAll(text, `\`, `\\`)
	}
	return identifier(c.Name) + " = " + literal(text)
}

// hintAtKey adds a hint to the node's error about a condition: how to search for the same text as a key.
func (t *table) hintAtKey(err error, text string) error {
	refusal, ok := errors.AsType[*pgconn.PgError](err)
	if !ok || t.key == nil || pghost.NodeFailed(err) {
		return err
	}
	hinted := *refusal
	hinted.Hint = strings.TrimSpace(refusal.Hint + "\nThe text was taken for a condition. If it is a key, put it in quotes: " + literal(text))
	return &hinted
}

// keyCondition returns the condition for the key that a text stands for, or "" if the text is a condition itself.
func (t *table) keyCondition(ctx context.Context, text string) (string, error) {
	if t.key == nil {
		return "", nil
	}
	if key, ok := maybeKey(text, t.columns); ok {
		return t.key.equals(key), nil
	}
	if !t.key.textual() || t.local || namesColumn(text, t.columns) { // a local read has no index
		return "", nil
	}
	// YQ== and Smith (Jr.) look like conditions. They are keys if the index has them.
	condition := t.key.equals(text)
	found, err := selectAll[struct{ ID int64 }](ctx, t.session,
		fmt.Sprintf("SELECT entry_id FROM %s WHERE %s LIMIT 1", t.relation, condition))
	if len(found) == 0 {
		return "", err
	}
	return condition, nil
}
