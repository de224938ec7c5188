package grpcnet

import (
	"bytes"
	"context"
	"testing"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/replication"
)

// Each part of a large reply must count as progress.
func TestReplyParts(t *testing.T) {
	a := newHost(t, 1, Handlers{})
	b := newHost(t, 2, Handlers{Call: func(_ context.Context, _ replication.NodeID, _ string, body []byte) ([]byte, error) {
		return body, nil
	}})
	join(t, a, b)
	const full = 4*ReplyPart - 3 // with its length, the last part is empty
	for size, want := range map[int]int{10: 0, full - 1: 4, full: 5, full + 1: 5} {
		body, reports := bytes.Repeat([]byte("abcdefg"), size)[:size], 0
		got, err := a.Call(progress.WithObserver(t.Context(), func() { reports++ }), 2, "echo", body)
		if err != nil || !bytes.Equal(got, body) || reports != want {
			t.Fatalf("%d bytes: got %d, %v and %d reports, want %d reports", size, len(got), err, reports, want)
		}
	}
}
