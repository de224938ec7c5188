package query

import (
	"context"
	"errors"
	"sync"
	"testing"
)

// endsWhenAwaited is a context that ends as soon as a goroutine waits for its end, as only RunDetached does.
type endsWhenAwaited struct {
	context.Context
	once sync.Once
	done chan struct{}
}

func (c *endsWhenAwaited) Done() <-chan struct{} {
	c.once.Do(func() { close(c.done) })
	return c.done
}

func (c *endsWhenAwaited) Err() error {
	select {
	case <-c.done:
		return context.Canceled
	default:
		return nil
	}
}

// TestLargeValues fails where one large value is worked on without an eye to a cancel. Each of these
// takes up to seconds if the value is as large as it may be.
func TestLargeValues(t *testing.T) {
	const (
		words  = "repeat('ab ', 10000)"
		number = "repeat('9', 5000)::numeric"
		list   = "array_fill(7, array[5000])"
		object = "('[' || repeat('{\"a\": 1},', 5000) || '1]')::jsonb"
	)
	for _, c := range []struct{ value, sql string }{
		{words, "md5($1::text)"}, {words, "replace($1::text, 'a', 'bc')"}, {words, "'x' || $1::text"}, {words, "upper($1::text)"},
		{words, "$1::text like '%a%c'"}, {words, "to_char(now(), $1::text)"}, {words, "to_char(1.5, $1::text)"}, {words, "split_part($1::text, ' ', 9)"},
		{words, "string_to_array($1::text, ' ')"}, {words, "encode($1::text::bytea, 'base64')"}, {words, "format('%s', $1::text)"},
		{words, "regexp_split_to_table($1::text, ' ')"}, {words, "to_json($1::text)"},
		{"'[' || repeat('1,', 9000) || '1]'", "$1::text::jsonb"}, {"'{' || repeat('1,', 9000) || '1}'", "$1::text::int[]"},
		{number, "$1::numeric * 3"}, {number, "1 / $1::numeric"}, {number, "power($1::numeric, 2)"}, {number, "ln($1::numeric)"}, {number, "$1::numeric::text"},
		{"5000.5::numeric", "exp($1::numeric)"}, {"60000000", "repeat('a', $1::int)"}, {"60000000", "lpad('a', $1::int)"},
		{list, "array_to_string($1::int[], ',')"}, {list, "$1::int[]::text"}, {list, "$1::int[] @> array[1]"}, {list, "unnest($1::int[])"},
		{object, "$1::jsonb || '[]'"}, {object, "$1::jsonb::text"}, {object, "jsonb_pretty($1::jsonb)"}, {object, "jsonb_path_query($1::jsonb, '$[*].a')"},
		{object, "jsonb_path_query_array($1::jsonb, '$[*].a')"}, {object, "$1::jsonb = '1'"}, {object, "jsonb_array_elements($1::jsonb)"},
	} {
		value, err := evalText(t.Context(), c.value)
		if err != nil {
			t.Fatalf("%s: %v", c.value, err)
		}
		ctx := &endsWhenAwaited{Context: context.Background(), done: make(chan struct{})}
		if v, err := evalText(ctx, c.sql, value); !errors.Is(err, context.Canceled) {
			t.Errorf("%s of %s: kind %d, %v; want that it is cancelled", c.sql, c.value, v.Kind(), err)
		}
	}
}

// evalText evaluates an expression.
func evalText(ctx context.Context, sql string, args ...Value) (Value, error) {
	p, err := PlanText("select "+sql, memEnv())
	if err != nil {
		return Value{}, err
	}
	rows, err := p.Execute(ctx, args)
	if err != nil {
		return Value{}, err
	}
	defer rows.Close()
	if !rows.Next(ctx) {
		return Value{}, rows.Err()
	}
	return rows.Row()[0], nil
}
