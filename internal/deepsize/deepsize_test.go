package deepsize

import (
	"bytes"
	"reflect"
	"testing"
)

type node struct {
	next  any
	data  []byte
	names map[int]string
}

// TestOf fails if memory is missed, counted twice, or counted although it belongs to others.
func TestOf(t *testing.T) {
	rules := Rules{Owns: func(t reflect.Type) bool { return t == reflect.TypeFor[node]() }}
	data := make([]byte, 1, 10_000)
	first := &node{data: data, names: map[int]string{1: string(make([]byte, 1000))}}
	first.next = []any{first, node{data: data}, bytes.NewBuffer(make([]byte, 100_000))}
	if got := rules.Of(first); got < 11_000 || got > 11_300 {
		t.Errorf("got %d bytes", got)
	}
}
