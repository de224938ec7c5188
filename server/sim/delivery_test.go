package sim

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// trimmedRead is a reader of ten entries. Its node has no replica of them, and so does not hear of a trim by itself.
type trimmedRead struct {
	t        *testing.T
	near     consumer.Service // of a member
	stream   state.Desc
	delivery *consumer.Delivery
}

// An acknowledgement must pass over trimmed entries only if the reader has got them.
func TestAckAcrossTrim(t *testing.T) {
	for name, test := range map[string]struct {
		story func(*trimmedRead)
		want  engine.Kind // 0 for success
	}{
		"read before the trim":    {func(r *trimmedRead) { r.scan(1, 1, 5); r.trim(); r.scan(6, 6, 8) }, 0},
		"read on another node":    {func(r *trimmedRead) { r.trim() }, engine.KindTrimmed},
		"one entry short":         {func(r *trimmedRead) { r.scan(1, 1, 4); r.trim(); r.scan(6, 6, 8) }, engine.KindTrimmed},
		"returned after a gap":    {func(r *trimmedRead) { r.delivery.Got(1); r.delivery.Got(5); r.trim() }, engine.KindTrimmed},
		"acknowledged by a rival": {func(r *trimmedRead) { r.takeOver(); r.trim() }, engine.KindFenced},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, shut := startWorld(1, calm(4, equal))
				defer shut()
				r := newTrimmedRead(t, nodes[0], nodes[3])
				test.story(r)
				if err := r.delivery.MayAck(t.Context(), 8); (err == nil) != (test.want == 0) || err != nil && engine.KindOf(err) != test.want {
					t.Errorf("got %v, want %v", err, test.want)
				}
			})
		})
	}
}

func newTrimmedRead(t *testing.T, member, far *session) *trimmedRead {
	r := &trimmedRead{t: t, near: consumer.Service{Catalog: member.catalog, Engine: member.engine}}
	load := newLoad(t, member)
	load.run(10 * time.Millisecond)
	time.Sleep(time.Second)
	r.stream, _ = member.catalog.Snapshot().Stream("s")
	_, _, err := r.near.Create(t.Context(), consumer.CreateRequest{CreateRequest: state.CreateRequest{Name: "c"}, Stream: r.stream})
	r.must(err)
	held, err := consumer.Service{Catalog: far.catalog, Engine: far.engine}.Claim(t.Context(), "c", engine.ClaimRequest{Mode: engine.Wait})
	r.must(err)
	r.delivery = consumer.NewDelivery(held)
	return r
}

// scan passes the entries from first to last, for a query with the lower bound from.
func (r *trimmedRead) scan(from, first, last replication.EntryID) {
	scan := r.delivery.Scan(from)
	for id := first; id <= last; id++ {
		scan.Passed(id)
	}
}

// trim removes the first five entries.
func (r *trimmedRead) trim() {
	_, err := r.near.Engine.Trim(r.t.Context(), engine.TrimRequest{Stream: r.stream.ID, Config: r.stream.Config, First: 6})
	r.must(err)
}

// takeOver lets another reader acknowledge the first five entries.
func (r *trimmedRead) takeOver() {
	rival, err := r.near.Claim(r.t.Context(), "c", engine.ClaimRequest{Mode: engine.Force})
	r.must(err)
	r.must(rival.Ack(r.t.Context(), 5))
}

func (r *trimmedRead) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}
