package dispatch

import (
	"bytes"
	"testing"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/tools/fuzztest"
)

// A receipt must be refused by another consumer, and with any character changed.
func TestReceipt(t *testing.T) {
	r := Receipt{Entry: 42, token: 1 << 60, history: 9}
	text := r.Text(5)
	if got, ok := ParseReceipt(5, text); !ok || got != r {
		t.Errorf("%s is read as %+v", text, got)
	}
	if _, ok := ParseReceipt(6, text); ok {
		t.Error("another consumer accepts it")
	}
	for i := range text {
		changed := []byte(text)
		changed[i] ^= 1
		if _, ok := ParseReceipt(5, string(changed)); ok {
			t.Errorf("%s is accepted", changed)
		}
	}
}

// No bytes may make a decoder panic, and what it accepts must survive being encoded again.
func FuzzDecode(tf *testing.F) {
	f := fuzztest.Varied(tf)
	f.Add((&call{Settlement: Settlement{Verb: Retry, Receipts: []Receipt{{1, 2, 3}}, Delay: -1, Error: "no"}}).encode())
	f.Add((&call{Settlement: Settlement{Verb: repeat}, worker: queue.Worker{Token: 1, Name: "anna"}, limit: 9}).encode())
	f.Add((&reply{deliveries: []queue.Delivery{{ID: 1, Attempt: 2}}, verdicts: []queue.Verdict{queue.Done}}).encode())
	f.Add((&call{Settlement: Settlement{Verb: Cancel}, cancelled: []queue.Entry{{ID: 1, Key: []byte("k")}}}).encode())
	type message interface {
		encode() []byte
		decode([]byte) error
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, m := range [][2]message{{new(call), new(call)}, {new(reply), new(reply)}} {
			if m[0].decode(b) == nil && (m[1].decode(m[0].encode()) != nil || !bytes.Equal(m[0].encode(), m[1].encode())) {
				t.Errorf("%+v becomes %+v", m[0], m[1])
			}
		}
		ParseReceipt(1, string(b))
		_ = queue.New(state.Workers{Ordered: true}, 0, queue.DefaultLimits()).Fold(b, false)
		_, _ = queue.Restore(state.Workers{Due: 1}, b, queue.DefaultLimits())
	})
}
