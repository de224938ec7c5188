package logical

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/replication"
)

// TestSums fails where a message's position plus its length confirms an entry whose commit has not been sent by then,
// or lets a subscriber start after one (R5). It also fails where the sum of a commit, a position as it
// was sent, or one beyond a commit, counts for less than it says.
func TestSums(t *testing.T) {
	codec := datum.NewCodec(datum.Style{Location: time.UTC}, nil)
	timed, _ := newTestDecoding([]Option{{Name: "include-timestamp"}}, codec)
	bare, _ := newTestDecoding([]Option{{Name: "include-timestamp"}, {Name: "include-xids", Value: "off"}}, codec)
	zoned, _ := newTestDecoding([]Option{{Name: "include-timestamp"}}, datum.NewCodec(datum.Style{Location: time.FixedZone("", 19800)}, nil))
	plugins := map[string]Plugin{
		"test_decoding with only times": bare, "test_decoding in India": zoned,
		"pgoutput": &pgOutput{codec: codec}, "test_decoding": &testDecoding{codec: codec, xids: true},
		"test_decoding without xids": &testDecoding{codec: codec}, "test_decoding with times": timed,
	}
	for name, plugin := range plugins {
		for _, first := range []replication.EntryID{1, 80, 980, 9980, 99_980, 999_980, 9_999_980, 99_999_980, 999_999_980} { // the commit messages of test_decoding grow on the way
			for size := range 3 * perEntry {
				checkSums(t, name, plugin, first, size)
			}
		}
	}
}

// checkSums sends entries of a size, and reports the sum of each message to the sender.
func checkSums(t *testing.T, name string, plugin Plugin, first replication.EntryID, size int) {
	l := &link{reading: make(chan struct{})}
	close(l.reading)
	page := make([]replication.Entry, 40)
	for i := range page {
		at := int64(math.Pow10((i + size) % 7)) // fractions that end in zeros
		page[i] = replication.Entry{ID: first + replication.EntryID(i), AppendedAt: at, GroupEnd: true, Data: []byte(strings.Repeat("x", size))}
	}
	s := &Sender{Client: l, Plugin: plugin}
	table := *testTable
	table.Name = strings.Repeat("t", 1+size)
	if err := s.send(s.newEncoder(), Page{Table: &table, Entries: page}); err != nil {
		t.Fatal(err)
	}
	stream := Stream{History: History{Stream: 1}, First: 1, Commit: first + 1000}
	slot := Slot{History: stream.History, Confirmed: first - 1}
	received := first - 1
	for _, m := range l.received {
		if m[0] != 'w' {
			continue
		}
		at, message := lsnAt(m, 1), m[25:]
		isCommit := message[0] == 'C'
		if isCommit {
			received++
			want := time.UnixMicro(page[received-first].AppendedAt).Format(":05.000000")
			if strings.Contains(string(message), " (at ") && !strings.Contains(string(message), want) {
				t.Fatalf("%s: %q lacks %s", name, message, want)
			}
		}
		exact := []LSN{at}
		if isCommit {
			exact = append(exact, at+1, EndOf(received), EndOf(received)+1)
		}
		if isCommit && plugin.Binary() {
			exact = append(exact, lsnAt(message, 2)+1)
		}
		for _, reported := range exact {
			after, err := Slot{}.Resume(stream, Start{From: reported}.Asked(plugin))
			confirmed := s.reachedLocked(reported).Entry()
			isCommitSum := !isCommit && resolve(plugin, at) < at // so the row counts for less
			if at > Origin && !at.IsVague() && (err != nil || after > received || after < received && !isCommitSum ||
				confirmed > received || isCommit && confirmed != received) {
				t.Fatalf("%s: %v for %q at %v confirms entry %d, and starts after %d (%v); the subscriber has %d",
					name, reported, message, at, confirmed, after, err, received)
			}
		}
		sum := at + LSN(len(message))
		asked, confirmed := Start{From: sum}.Asked(plugin), s.reachedLocked(sum).Entry()
		after, err := slot.Resume(stream, asked)
		right := confirmed <= received && after <= received
		if isCommit {
			_, length := plugin.commitSpan(max(after, confirmed, received))
			right = right && (confirmed == received && after == received || !plugin.Binary() && length >= perEntry)
		}
		if err != nil || !right {
			t.Fatalf("%s: the sum of %q at %v confirms entry %d, and starts after %d (%v); the subscriber has %d",
				name, message, at, confirmed, after, err, received)
		}
		if at > Origin && at.Entry() != received {
			t.Fatalf("%s: %q is sent at %v, after entry %d", name, message, at, received)
		}
	}
}

// TestCurrentPosition fails where a position of pg_current_wal_lsn() lets a subscriber start beyond its slot (R7).
func TestCurrentPosition(t *testing.T) {
	codec := datum.NewCodec(datum.Style{Location: time.UTC}, nil)
	timed, _ := newTestDecoding([]Option{{Name: "include-timestamp"}}, codec)
	stream := Stream{History: History{Stream: 1}, First: 1, Commit: 1 << 40}
	for _, plugin := range []Plugin{&pgOutput{}, &testDecoding{}, &testDecoding{xids: true}, timed} {
		for end := replication.EntryID(5); end < stream.Commit; end *= 3 {
			asked := Start{From: EndOf(end).Vague()}.Asked(plugin)
			if after, err := (Slot{History: stream.History, Confirmed: 3}).Resume(stream, asked); after != 3 {
				t.Errorf("%T: %v starts after entry %d (%v)", plugin, asked, after, err)
			}
			if after, err := (Slot{}).Resume(stream, asked); err == nil {
				t.Errorf("%T: %v starts a new slot after entry %d", plugin, asked, after)
			}
		}
	}
}
