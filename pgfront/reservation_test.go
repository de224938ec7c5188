package pgfront

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/pgfront/query/memory"
)

// A large append must wait, not fail, if the heap fills while its message is being read.
func TestHeapFillsDuringMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 4 << 20
		used := int64(0)
		limit := &memory.Limit{Bytes: 2 * size, Heap: func() int64 { return used }, Collect: func() {}}
		account := limit.NewRole(func() memory.Quota { return memory.Quota{Bytes: -1} }).NewAccount()
		r := reservation{budget: newMessageBudget(size, limit), account: account, life: new(lifecycle)}
		r.budget.tryAcquire(size) // for another session
		if err := r.hold(t.Context(), size); err != nil {
			t.Fatal(err)
		}
		used = 1 << 30
		time.AfterFunc(time.Second, func() { r.budget.give(size) })
		if err := r.confirm(t.Context(), 1); err != nil || r.taken != size {
			t.Fatalf("the session has %d bytes: %v", r.taken, err)
		}
		room := memory.Room{Node: limit, Account: account}
		if within, beyond := room.Check(size), room.Check(size+1); within != nil || beyond == nil {
			t.Errorf("values within the reservation: %v; beyond it: %v", within, beyond)
		}
		r.release()
		if room.Check(size) == nil {
			t.Error("the reservation still counts")
		}
	})
}
