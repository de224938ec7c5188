package memory

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// bank is a node of 100 MiB whose heap is full. Messages have a floor of 20 MiB, and reads of 10.
type bank struct {
	*Limit
	heap       atomic.Int64
	hog, other *Role
}

func inBank(t *testing.T, test func(*testing.T, *bank)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bank{Limit: NewLimit(100*mib, 20*mib)}
		b.heap.Store(100 * mib)
		b.Heap, b.Collect = func() int64 { return b.heap.Load() + b.spared.Load() }, func() {}
		b.Live = b.Heap
		unlimited := func() Quota { return Quota{Bytes: -1} }
		b.hog, b.other = b.NewRole(unlimited), b.NewRole(unlimited)
		test(t, b)
		for a := range b.accounts.Range {
			a.(*Account).Close()
		}
		for _, d := range b.lender.desks {
			if d.lent != 0 || len(d.lines)+len(b.lender.promised)+len(b.lender.messages) != 0 || b.counted.Load() != 0 {
				t.Errorf("closed accounts leave %+v, %v and %d bytes", d, b.lender.promised, b.counted.Load())
			}
		}
	})
}

func loan(r *Role, p Purpose) *Loan { return &Loan{Account: r.NewAccount(), Purpose: p} }

// wantWait fails unless a loan ends its wait in this way, and after about this time.
func wantWait(t *testing.T, n *Loan, bytes int64, want error, after time.Duration) {
	t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), after+time.Minute)
	defer cancel()
	if err := n.Await(ctx, bytes); err != want || (time.Since(began)-after).Abs() > reviewEvery {
		t.Errorf("got %v after %v, want %v after %v", err, time.Since(began), want, after)
	}
}

// A line that moves fails nobody, however long it is, and holds up neither another role nor an append.
func TestLoansTakeTurns(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		var readers sync.WaitGroup
		defer readers.Wait()
		for i := range 50 {
			readers.Go(func() {
				n := loan(b.hog, Read)
				defer n.Repay()
				wantWait(t, n, 40*mib, nil, time.Duration(i)*time.Second)
				<-time.After(time.Second)
			})
			synctest.Wait()
		}
		wantWait(t, loan(b.hog, Message), 20*mib, nil, 0)
		n := loan(b.other, Read)
		wantWait(t, n, mib, nil, 2*time.Second)
		n.Repay()
	})
}

func TestLoanThatIsNeverRepaid(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		loan(b.hog, Message).Try(20 * mib)
		n := loan(b.other, Message)
		wantWait(t, n, mib, errSpent, patience)
		time.AfterFunc(time.Second, func() { b.heap.Store(0) })
		wantWait(t, n, mib, nil, time.Second)

		b.heap.Store(1000 * mib)
		if room := (Room{b.Limit, n.Account}); room.Check(mib) != nil || room.Check(mib+1) == nil {
			t.Error("exactly the values within a loan must be allowed on a full heap")
		}
		time.AfterFunc(time.Second, func() { b.heap.Store(0) })
		if err := n.Confirm(t.Context(), 1); err != nil || b.heap.Load() != 0 || n.Bytes() != mib {
			t.Errorf("a message must wait if the heap fills while it is read: %v", err)
		}
	})
}

func TestLoansDoNotShareTheSameRoom(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		b.heap.Store(0)
		b.hog.NewAccount().SetSocket(30 * mib)
		granted := 0
		for granted < 100 && loan(b.hog, Read).Try(5*mib) {
			granted += 5
		}
		if granted != 10+75-30 || !loan(b.other, Read).Try(20*mib) {
			t.Errorf("a role gets %d MiB, or another one cannot use the last quarter", granted)
		}
	})
}

func TestInterruptedLoanKeepsItsPlace(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		holder, gone, first, second := loan(b.hog, Read), loan(b.hog, Read), loan(b.hog, Read), loan(b.hog, Read)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for _, n := range []*Loan{holder, gone, first, second, first} {
			_ = n.Await(ended, 10*mib)
		}
		gone.Repay()
		holder.Repay()
		if first.Bytes() == 0 || second.Bytes()+gone.Bytes() > 0 {
			t.Error("the first that still waits is not served first")
		}
	})
}

func TestHoldersDoNotWaitForEachOther(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		b.heap.Store(1000 * mib)
		page, began := loan(b.hog, Read), time.Now()
		page.Try(10 * mib)
		if (&Loan{Account: page.Account, Purpose: Read}).Await(t.Context(), mib) == nil || time.Since(began) > 0 {
			t.Error("the second large entry of a statement must fail at once")
		}
		var copies sync.WaitGroup
		for range 2 {
			n := loan(b.hog, Message)
			n.Try(10 * mib)
			copies.Go(func() {
				<-time.After(time.Second)
				wantWait(t, n, 20*mib, nil, 0)
				n.Repay()
			})
		}
		copies.Wait()
	})
}

func TestSparesGoBeforeReaders(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		var plan Spare[int]
		plan.Keep(b.hog.NewAccount(), new(1), 30*mib)
		for _, c := range []struct {
			heap, stuck, excess int64
			kept                bool
		}{{20, 20, 0, true}, {60, 40, 0, false}, {90, 40, 0, false}, {90, 80, 15, false}, {110, 40, 10, false}, {110, 5, 0, false}} {
			b.heap.Store(c.heap * mib)
			if got, _ := b.Excess(c.stuck * mib); got != c.excess*mib || (plan.Get() != nil) != c.kept {
				t.Errorf("%+v: %d bytes are too many, and the plan is %v", c, got, plan.Get())
			}
		}
	})
}

func TestAllowancesAreBounded(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		for b.heap.Load() < 200*mib && new(Charge).Keep(b.hog.NewAccount(), allowance) == nil {
			b.heap.Add(allowance)
		}
		if b.heap.Load() > 110*mib {
			t.Errorf("small sessions take the heap to %d bytes", b.heap.Load())
		}
		if new(Charge).Keep(b.hog.NewAccount(), minimum) != nil || new(Charge).Keep(b.other.NewAccount(), allowance) != nil {
			t.Error("a writer or a small role is refused")
		}
	})
}

// An idle cursor may hold the whole floor. Others must get past it, but only while the heap has room for what it holds.
func TestIdleReaderLeavesTheFloor(t *testing.T) {
	for _, p := range []Purpose{Read, Serve} {
		inBank(t, func(t *testing.T, b *bank) {
			b.heap.Store(70 * mib)
			loan(b.hog, p).Try(40 * mib)
			wantWait(t, loan(b.other, p), 40*mib, nil, period)
			b.heap.Store(90 * mib)
			wantWait(t, loan(b.hog, p), 40*mib, errSpent, patience)
		})
	}
}

// Readers are not ended because of garbage, nor for a queue that moves.
func TestSlowReadersStay(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		b.heap.Store(150 * mib)
		b.Live = func() int64 { return 70 * mib }
		if excess, _ := b.Excess(60 * mib); excess > 0 {
			t.Errorf("garbage ends readers of %d bytes", excess)
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		var queue []*Loan
		for i := range 5 {
			queue = append(queue, &Loan{Account: b.hog.NewAccount(), Purpose: Read, Cost: 3})
			_ = queue[i].Await(ended, 9*mib)
		}
		for _, n := range queue[:3] {
			time.Sleep(standstill - time.Second)
			if b.Awaited() > 0 || b.hog.Used() != 3*mib {
				t.Errorf("the queue stands still, or one entry of 3 MiB counts %d bytes", b.hog.Used())
			}
			n.Repay()
		}
		time.Sleep(standstill + time.Second)
		if b.Awaited() == 0 {
			t.Error("a reader may keep the others waiting for ever")
		}
	})
}

// A sort spills while loans are still granted, unless its file might fail.
func TestSortsYieldFirst(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		for _, c := range []struct {
			heap, keeps int64
			maySpill    bool
		}{{40, 64 * mib, true}, {60, leastWorkMem, true}, {80, 64 * mib, false}} {
			b.heap.Store(c.heap * mib)
			sort := Budget{Node: b.Limit, WorkMem: 64*mib - 1, MaySpill: func() bool { return c.maySpill }}
			for sort.Fits(budgetStep) {
			}
			if sort.Used != c.keeps {
				t.Errorf("%+v: it spills at %d bytes", c, sort.Used)
			}
		}
	})
}

// Buffers of COPY that stay empty for a while must not all be granted the same room.
func TestEmptyCopyBuffersCount(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		b.heap.Store(10 * mib)
		granted := 0
		for granted < 50 && loan(b.hog, Copy).Try(20*mib) {
			granted++
			<-time.After(4 * period)
		}
		if granted != 3 {
			t.Errorf("%d buffers of 20 MiB were granted out of 65", granted)
		}
	})
}

// The first messages of a burst must not take the room that the sockets of the waiting ones are about to fill.
func TestMessagesLeaveRoomForSockets(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		b.heap.Store(0)
		var loans []*Loan
		for range 400 { // their sockets can hold 50 MiB
			loans = append(loans, loan(b.hog, Message))
		}
		granted := 0
		for loans[granted].Try(mib) {
			granted++
		}
		if granted != 20+50 {
			t.Errorf("%d MiB are lent, want the floor and the 50 MiB that the sockets leave", granted)
		}
	})
}

// Idle sessions are no burst. If they counted as one, a slow client that has the floor would hold up all others.
func TestMessageBesideIdleSessions(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		b.heap.Store(0)
		for range 2000 {
			b.other.NewAccount()
		}
		wantWait(t, loan(b.hog, Message), 20*mib, nil, 0)
		wantWait(t, loan(b.hog, Read), 10*mib, nil, 0)
		wantWait(t, loan(b.hog, Read), 20*mib, nil, 0) // nor are the overdrafts of readers
		n := loan(b.other, Message)
		wantWait(t, n, 15*mib, nil, 0)
		wantWait(t, n, 30*mib, nil, 0) // nor is a message that grows
	})
}

// A message that has been arriving for long must notice a burst of others, however large its own overdraft is.
func TestOldMessageNoticesBurst(t *testing.T) {
	inBank(t, func(t *testing.T, b *bank) {
		b.heap.Store(0)
		for range 2000 {
			b.other.NewAccount()
		}
		wantWait(t, loan(b.hog, Message), 20*mib, nil, 0)
		old := loan(b.hog, Message)
		wantWait(t, old, 30*mib, nil, 0)
		<-time.After(3 * period)
		wantWait(t, loan(b.hog, Message), 10*mib, nil, 0)
		if old.Try(40 * mib) {
			t.Error("it has taken the room of the sockets")
		}
	})
}
