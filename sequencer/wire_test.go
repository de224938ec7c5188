package sequencer

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/walle-log/walle/archive"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/tools/fuzztest"
)

// recorder is a replier that lists what it is told.
type recorder []any

func (r *recorder) ready(n replication.ConfigNumber) { *r = append(*r, n) }
func (r *recorder) answer(a *answer)                 { *r = append(*r, *a) }
func (r *recorder) end(why *engine.Error)            { *r = append(*r, why) }
func (r *recorder) aside()                           { *r = append(*r, "aside") }
func (r *recorder) early(n uint64, a *answer)        { *r = append(*r, n, *a) }
func (r *recorder) ring()                            { *r = append(*r, "ring") }
func (r *recorder) advance()                         { *r = append(*r, "advance") }
func (r *recorder) abort()                           {}

func (r *recorder) claim(t replication.Term, c replication.EntryID) { *r = append(*r, t, c) }

func sampleJobs() (jobs []job, message []byte) {
	jobs = []job{
		{Request: Request{Name: "s", Rows: [][]byte{{1}, {}}, Timeout: time.Second}, version: 7},
		{Request: Request{Name: "s", Rows: [][]byte{{}}, OnConflict: []OnConflict{2}, DryRun: true}, version: 7},
		{Request: Request{Name: "t", Rows: [][]byte{{3}}, Unchanged: new(replication.EntryID(4))}, version: 9},
		{Request: Request{Name: "t", Rows: [][]byte{{3}}, MustCompare: true, NeedsHistories: true, Pause: 250_000}, version: 9},
		{Request: Request{Name: "t", Rows: [][]byte{{3}}, DryRun: true, Early: true}, version: 9},
		{Request: Request{Name: "t", Rows: [][]byte{{4}}, Authority: Authority{User: 16384, Role: 16385, Version: 8}}, version: 9},
		{Request: Request{Name: "t", Rows: [][]byte{{5}}, Authority: Authority{User: 16384, Role: 16385, Version: 8}}, version: 9},
		{Request: Request{Name: "t", Rows: [][]byte{{6}}}, version: 9},
	}
	var e encoder
	for i := range jobs {
		e.request(&jobs[i].Request, jobs[i].version)
	}
	return jobs, e.flush()
}

func sampleReplies() (told recorder, message []byte) {
	failed := func(err *engine.Error) Result { return Result{AppendResult: engine.AppendResult{Err: err}} }
	applied := engine.AppendResult{First: 4, Last: 5, Term: 2, AppendedAt: time.UnixMicro(1e15).UTC()}
	conflict := &VersionError{Row: 1, Key: []byte("k"), Given: 2, Current: 3, Differs: true}
	var e encoder
	for _, r := range []replier{&told, writing{&e}} {
		r.claim(2, 300)
		r.ready(3)
		r.answer(&answer{Result{applied, []int64{8, 0, 9}, true, nil}, 5, nil})
		r.answer(&answer{Result: Result{Reply: []byte{1}}})
		r.aside()
		r.answer(&answer{seen: 5, late: &late{1, archive.Use{Entries: 2, Requests: 3, Bytes: 4}}})
		r.early(7, &answer{Result: Result{Versions: []int64{1}}, seen: 3})
		r.ring()
		r.advance()
		r.answer(&answer{seen: 5})
		r.answer(&answer{failed(&engine.Error{Op: "append", Kind: engine.KindEntryExists, Err: conflict}), 5, nil})
		r.answer(&answer{failed(&engine.Error{Op: "append", Err: &VersionError{Key: []byte("k"), Partial: true}}), 5, nil})
		r.answer(&answer{failed(changed(5)), 5, nil})
		r.answer(&answer{Result: failed(unknown("Gone."))})
		r.end(&engine.Error{Op: "append", Kind: engine.KindHeld, Node: 1 << 63, Remaining: 9, Err: errors.New("held")})
	}
	return told, e.flush()
}

type writing struct{ *encoder }

func (writing) abort() {}

// Each field of a request must reach the sequencer.
func TestRequestsOnTheWire(t *testing.T) {
	want, message := sampleJobs()
	in := new(inlet)
	for i := range want {
		want[i].inlet = in
	}
	if got, ok := new(decoder).jobs(message, in, nil); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// Each field of a reply must reach the sender. A message that is cut short must not end the pipe cleanly: its requests
// would be sent again.
func TestRepliesOnTheWire(t *testing.T) {
	want, message := sampleReplies()
	for n := range len(message) + 1 {
		var got recorder
		new(decoder).replies(message[:n], &got)
		if (len(got) == len(want)) != (n == len(message)) || len(got) > 0 && !reflect.DeepEqual(got, want[:len(got)]) {
			t.Errorf("%d of %d bytes: got %+v, want %+v", n, len(message), got, want)
		}
	}
}

// No message may crash a node.
func FuzzMessages(tf *testing.F) {
	f := fuzztest.Varied(tf)
	_, requests := sampleJobs()
	_, replies := sampleReplies()
	f.Add(requests)
	f.Add(replies)
	f.Fuzz(func(_ *testing.T, message []byte) {
		new(decoder).opening(message)
		new(decoder).jobs(message, new(inlet), nil)
		new(decoder).replies(message, new(recorder))
	})
}
