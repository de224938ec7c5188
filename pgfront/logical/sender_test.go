package logical

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/replication"
)

// link is a Sender's Source and its Client.
type link struct {
	pages    chan Page
	feedback chan []byte              // closing it is CopyDone
	reading  chan struct{}            // Send blocks until it is closed
	ended    chan error               // of Run
	stored   chan replication.EntryID // the first that was confirmed
	group    replication.EntryID      // how many entries each group has

	mu        sync.Mutex // guards what follows
	received  [][]byte   // the contents of CopyData
	confirmed []replication.EntryID
	refusal   error // of Confirm
}

var testTable = &Table{OID: 1, Name: "t", Columns: []Column{{"id", datum.Int8OID, -1}, {"data", datum.TextOID, -1}},
	Row: func(e *replication.Entry) ([]datum.Value, error) {
		return []datum.Value{datum.Int(int64(e.ID)), datum.Bytes(e.Data)}, nil
	}}

// start runs a sender for a subscriber that does not read yet.
func start(t *testing.T, after replication.EntryID) *link { return startSender(t, &Sender{}, after) }

func startSender(t *testing.T, s *Sender, after replication.EntryID) *link {
	l := &link{pages: make(chan Page, 9), feedback: make(chan []byte), reading: make(chan struct{}),
		ended: make(chan error, 1), stored: make(chan replication.EntryID, 1), group: 1}
	s.Source, s.Client, s.Timeout = l, l, time.Minute
	s.Plugin = &pgOutput{codec: datum.NewCodec(datum.Style{}, nil), binary: true}
	go func() { l.ended <- s.Run(t.Context(), after) }()
	return l
}

func (l *link) Next(ctx context.Context) (Page, error) {
	select {
	case page := <-l.pages:
		return page, nil
	case <-ctx.Done():
		return Page{}, ctx.Err()
	}
}

func (l *link) WholeGroups(_ context.Context, e replication.EntryID) (replication.EntryID, error) {
	return e / l.group * l.group, nil
}

func (l *link) Confirm(_ context.Context, e replication.EntryID) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.confirmed = append(l.confirmed, e); len(l.confirmed) == 1 {
		l.stored <- e
	}
	return l.refusal
}

func (l *link) Send(messages []byte) error {
	<-l.reading
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(messages) > 0 {
		end := 1 + binary.BigEndian.Uint32(messages[1:])
		l.received, messages = append(l.received, slices.Clone(messages[5:end])), messages[end:]
	}
	return nil
}

func (l *link) Receive(ctx context.Context) ([]byte, error) {
	select {
	case m, ok := <-l.feedback:
		if !ok {
			return nil, ErrCopyDone
		}
		return m, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// append adds a page of entries of 1 kB.
func (l *link) append(first, last replication.EntryID) {
	page := Page{Table: testTable, GroupEnd: (last + l.group - 1) / l.group * l.group}
	for id := first; id <= last; id++ {
		e := replication.Entry{ID: id, GroupEnd: id%l.group == 0, Data: []byte(strings.Repeat("x", 1000))}
		page.Entries = append(page.Entries, e)
	}
	l.pages <- page
}

func (l *link) report(written, flushed LSN, wantsReply bool) {
	l.feedback <- append(appendWords([]byte{'r'}, uint64(written), uint64(flushed), 0, 0), flagByte(wantsReply))
}

// seen returns what has happened once the sender can do no more.
func (l *link) seen() (received [][]byte, confirmed []replication.EntryID) {
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.received), slices.Clone(l.confirmed)
}

func lsnAt(m []byte, offset int) LSN { return LSN(binary.BigEndian.Uint64(m[offset:])) }

// transaction is what a subscriber makes of the messages from Begin to Commit.
type transaction struct {
	commit, end LSN
	first, last replication.EntryID // of its rows
}

// transactions streams groups of three entries, in pages that end at these ids.
func transactions(t *testing.T, after replication.EntryID, pageEnds ...replication.EntryID) (list []transaction) {
	l := start(t, after)
	l.group = 3
	close(l.reading)
	for _, last := range pageEnds {
		l.append(after+1, last)
		after = last
	}
	received, _ := l.seen()
	var tx transaction
	for _, m := range received {
		if m[0] != 'w' {
			continue
		}
		switch m = m[25:]; m[0] {
		case 'B':
			tx = transaction{commit: lsnAt(m, 1)}
		case 'I':
			tx.last = replication.EntryID(lsnAt(m, 13))
			if tx.first == 0 {
				tx.first = tx.last
			}
		case 'C':
			tx.end = lsnAt(m, 10)
			if lsnAt(m, 2) != tx.commit {
				t.Fatalf("a transaction begins with commit %v, and ends with %v", tx.commit, lsnAt(m, 2))
			}
			list = append(list, tx)
		}
	}
	return list
}

// TestHandOver fails where a subscriber would double or lose a row when its sync worker hands a table over to its apply
// worker. The first applies transactions until one ends at the second's position or later. The second then applies
// those that commit at that end or later (R1). They get their entries in different pages (R3).
func TestHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		syncing, applying := transactions(t, 0, 3, 4, 9), transactions(t, 0, 2, 6, 9)
		for _, reached := range applying {
			at := slices.IndexFunc(syncing, func(tx transaction) bool { return tx.end >= reached.end })
			applied := slices.Clone(syncing[:at+1])
			for _, tx := range applying {
				if tx.commit >= syncing[at].end {
					applied = append(applied, tx)
				}
			}
			var rows []replication.EntryID
			for _, tx := range applied {
				for id := tx.first; id <= tx.last; id++ {
					rows = append(rows, id)
				}
			}
			if !slices.Equal(rows, []replication.EntryID{1, 2, 3, 4, 5, 6, 7, 8, 9}) {
				t.Errorf("after a hand-over at %v the table has %d", reached.end, rows)
			}
			if reached.end.Entry() != reached.last {
				t.Errorf("a subscriber that has entry %d would go on after %d", reached.last, reached.end.Entry())
			}
		}
	})
}

// TestGroups fails where a transaction is not a group, whatever the pages are, or where a subscriber that has the
// beginning of a group does not get just the rest.
func TestGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := []transaction{{0x38, 0x3F, 1, 3}, {0x68, 0x6F, 4, 6}, {0x98, 0x9F, 7, 9}}
		if got := transactions(t, 0, 1, 2, 7, 9); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		want = []transaction{{0x68, 0x6F, 5, 6}, {0x98, 0x9F, 7, 9}}
		if got := transactions(t, 4, 5, 9); !slices.Equal(got, want) {
			t.Errorf("after entry 4: got %v, want %v", got, want)
		}
	})
}

// TestFeedbackWithinTransaction fails where a slot moves into a transaction, whose first rows a subscriber would lose
// with its connection (R3), or where it moves for a position of pg_current_wal_lsn() (R7).
func TestFeedbackWithinTransaction(t *testing.T) {
	for _, afterSum := range []bool{false, true} { // after a sum, the sender rounds every position down to a whole group
		synctest.Test(t, func(t *testing.T) {
			l := start(t, 0)
			l.group = 100
			close(l.reading)
			l.append(1, 200)
			received, _ := l.seen()
			confirms := func(what string, at LSN, want replication.EntryID) {
				l.report(at, at, false)
				time.Sleep(confirmInterval)
				if _, confirmed := l.seen(); confirmed[len(confirmed)-1] != want {
					t.Fatalf("%s %v confirms entry %d, want %d", what, at, confirmed[len(confirmed)-1], want)
				}
			}
			confirms("the current position", EndOf(200).Vague(), 0)
			if afterSum {
				confirms("the sum of a short row", changeOf(101)+21, 0)
			}
			committed := replication.EntryID(0)
			for _, m := range received {
				if m[0] == 'w' && m[25] == 'C' {
					committed += 100
				}
				confirms("a message at", lsnAt(m, 1), committed)
			}
		})
	}
}

// TestKeepalive fails where a keepalive names an entry that has not been sent before it (R2), or where none comes at the
// start, within a long page, after it, or on request.
func TestKeepalive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 4)
		close(l.reading)
		l.append(5, 104)
		synctest.Wait()
		l.report(0, 0, true)
		received, _ := l.seen()
		sent, keepalives := EndOf(4), 0
		for _, m := range received {
			if m[0] == 'w' && m[25] == 'C' {
				sent = lsnAt(m, 35)
			} else if m[0] == 'k' {
				keepalives++
				if lsnAt(m, 1) != sent {
					t.Errorf("a keepalive names %v after %v was sent", lsnAt(m, 1), sent)
				}
			}
		}
		if sent != EndOf(104) || keepalives != 4 {
			t.Errorf("%d keepalives, up to %v", keepalives, sent)
		}
	})
}

// TestFeedback fails where a slot moves past what the subscriber has flushed, or what it was sent, where it moves more
// than once a second, or where it misses the last feedback.
func TestFeedback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 0)
		close(l.reading)
		l.append(1, 9)
		synctest.Wait()
		l.report(EndOf(9), EndOf(2), false)
		l.report(EndOf(9), changeOf(4), false)
		l.report(0, 0, false)
		time.Sleep(confirmInterval)
		synctest.Wait()
		l.report(0, EndOf(1000), false)
		close(l.feedback)
		err := <-l.ended
		if _, confirmed := l.seen(); err != nil || !slices.Equal(confirmed, []replication.EntryID{3, 9}) {
			t.Errorf("confirmed %d, and ended with %v", confirmed, err)
		}
	})
}

// TestSubscriberDoesNotRead fails where the sender takes more entries while it cannot write, or takes no feedback then.
func TestSubscriberDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := start(t, 0)
		defer close(l.reading)
		l.reading <- struct{}{} // the first keepalive
		l.append(1, 100)
		l.append(101, 200)
		l.reading <- struct{}{}
		l.report(0, EndOf(7), false)
		// synctest.Wait would hang: by now a keepalive waits for the writer's mutex.
		if confirmed := <-l.stored; len(l.pages) != 1 || confirmed != 7 {
			t.Errorf("%d pages are left, confirmed %d", len(l.pages), confirmed)
		}
	})
}

// TestEnd fails where a sender goes on after bad feedback, the loss of its slot or a long silence, or where it gives up
// on a subscriber that it has not asked.
func TestEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		garbled, lost, silent := start(t, 0), start(t, 0), start(t, 0)
		for _, l := range []*link{garbled, lost, silent} {
			close(l.reading)
		}
		garbled.feedback <- []byte("r")
		if err := <-garbled.ended; codeOf(err) != "08P01" {
			t.Errorf("after bad feedback: %v", err)
		}
		refusal := errors.New("lost")
		lost.mu.Lock()
		lost.refusal = refusal
		lost.mu.Unlock()
		if err := <-lost.ended; err != refusal {
			t.Errorf("after the loss of the slot: %v", err)
		}
		if received, _ := silent.seen(); received[len(received)-1][17] != 1 {
			t.Error("a subscriber is not asked for a reply within a second")
		}
		time.Sleep(44 * time.Second)
		silent.report(0, 0, false)
		answered := time.Now()
		if err := <-silent.ended; codeOf(err) != "08006" || time.Since(answered) < time.Minute {
			t.Errorf("after %v of silence: %v", time.Since(answered), err)
		}
	})
}

// TestTrickle fails where a subscriber that hangs keeps its slot because the kernel still takes a few entries, or where
// one that reads a backlog loses it.
func TestTrickle(t *testing.T) {
	for page, ends := range map[replication.EntryID]bool{1: true, 100: false} {
		synctest.Test(t, func(t *testing.T) {
			l := start(t, 0)
			close(l.reading)
			for i := range replication.EntryID(8) {
				l.append(i*page+1, (i+1)*page)
				time.Sleep(10 * time.Second)
			}
			if (len(l.ended) > 0) != ends {
				t.Errorf("with pages of %d entries, ended: %t", page, !ends)
			}
		})
	}
}
