package client_test

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/walle-log/walle/client"
)

var noon = time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)

// idAt returns a UUIDv7 of a time after noon.
func idAt(after time.Duration) (id uuid.UUID) {
	binary.BigEndian.PutUint64(id[:], uint64(noon.Add(after).UnixMilli())<<16|7<<12)
	return id
}

// TestRequests fails if a request runs twice, a retry gets another result, or the table outgrows its limit, while ids come
// out of order and the table passes through snapshots.
func TestRequests(t *testing.T) {
	type state struct{ Requests client.Requests[int] }
	var s state
	s.Requests.SetLimit(20)
	random, first := rand.New(rand.NewPCG(1, 2)), map[uuid.UUID]int{}
	var repeated, expired int
	for step := range 3000 {
		id := idAt(time.Duration(step/3-random.IntN(40)) * time.Millisecond)
		earlier, hasRun := first[id]
		result, err := s.Requests.Do(id, noon, func() int {
			if hasRun {
				t.Fatalf("request %v runs again", id)
			}
			first[id] = step
			return step
		})
		switch {
		case errors.Is(err, client.ErrRequestExpired):
			expired++
		case err != nil || result != first[id] || (hasRun && result != earlier):
			t.Fatalf("request %v gives %d, %v, want %d", id, result, err, first[id])
		case hasRun:
			repeated++
		}
		captured, restored := state{s.Requests.Clone()}, state{}
		var data bytes.Buffer
		if step%50 == 0 {
			err = errors.Join(gob.NewEncoder(&data).Encode(captured), gob.NewDecoder(&data).Decode(&restored))
		} else {
			err = errors.Join(json.NewEncoder(&data).Encode(captured), json.Unmarshal(data.Bytes(), &restored))
		}
		if n := bytes.Count(data.Bytes(), []byte(`"id"`)); err != nil || n > 20 {
			t.Fatalf("the table has %d requests: %v", n, err)
		}
		s = restored
	}
	if repeated < 300 || expired < 300 || len(first) < 300 {
		t.Errorf("%d requests have run, %d were repeated, and %d have expired", len(first), repeated, expired)
	}
}

// TestRequestIDs fails if a bad id runs, or if the table's stored form changes.
func TestRequestIDs(t *testing.T) {
	var r client.Requests[string]
	run := func() string { return "ran" }
	for _, id := range []uuid.UUID{uuid.Nil(), uuid.NewV4(), idAt(11 * time.Second)} {
		if result, err := r.Do(id, noon, run); result != "" || !errors.Is(err, client.ErrRequestID) {
			t.Errorf("%v gives %q, %v", id, result, err)
		}
	}
	for _, id := range []uuid.UUID{idAt(0), idAt(10 * time.Second)} {
		if _, err := r.Do(id, noon, run); err != nil {
			t.Error(err)
		}
	}
	before := r.Clone()
	r.SetLimit(1)
	if result, err := before.Do(idAt(0), noon.Add(-time.Hour), nil); result != "ran" {
		t.Errorf("a clone, on a clock that was set back, gives %q, %v", result, err)
	}
	const want = `{"limit":1,"forgotten":"01a2d11f-0200-7000-0000-000000000000",` +
		`"results":[{"id":"01a2d11f-2910-7000-0000-000000000000","result":"ran"}]}`
	if data, err := json.Marshal(r); string(data) != want {
		t.Errorf("the table is stored as %s, %v", data, err)
	}
}

// TestRefusedRequest fails if a late retry stops the replicas, as other errors of a command do.
func TestRefusedRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	counter := func() client.State {
		var requests client.Requests[int]
		var count int
		requests.SetLimit(1)
		return client.State{Commands: map[string]func(client.Command) (any, error){"count": func(c client.Command) (any, error) {
			return requests.Do(uuid.UUID(c.Data), c.Time, func() int { count++; return count })
		}}}
	}
	r := f.run(counter(), client.Options{})
	one, two := uuid.NewV7(), uuid.NewV7()
	for i, id := range []uuid.UUID{one, one, two, two} {
		if result, err := r.Call(f.ctx, "count", id[:]); result != 1+i/2 {
			t.Fatalf("call %d gives %v, %v", i, result, err)
		}
	}
	_, err := r.Call(f.ctx, "count", one[:])
	f.fails(err, client.ErrRequestExpired, "")
	f.ok(r.Close())
	if result, err := f.run(counter(), client.Options{}).Call(f.ctx, "count", two[:]); result != 2 {
		t.Errorf("the next leader gives %v, %v", result, err)
	}
}

// TestRequestChangesTable fails if a request that sets the limit, or has requests of its own, lets any request run twice.
func TestRequestChangesTable(t *testing.T) {
	for limit := 1; limit <= 6; limit++ {
		var r client.Requests[int]
		runs := map[time.Duration]int{}
		var request func(second time.Duration)
		request = func(second time.Duration) {
			_, _ = r.Do(idAt(second*time.Second), noon, func() int { // an expired request does not run
				runs[second]++
				if second == 3 {
					request(0)
					r.SetLimit(limit)
				}
				return 0
			})
		}
		for _, second := range []time.Duration{1, 2, 4, 5, 3, 6, 5, 4, 3, 2, 1, 0} {
			request(second)
		}
		for second, n := range runs {
			if n > 1 {
				t.Errorf("with a limit of %d, request %d has run %d times", limit, second, n)
			}
		}
	}
}

// TestRequestsOutOfOrder fails if a large table differs from a sorted slice, while the callers' clocks are far apart.
func TestRequestsOutOfOrder(t *testing.T) {
	const limit = 2000
	var r client.Requests[uuid.UUID]
	r.SetLimit(limit)
	var kept []uuid.UUID
	var forgotten uuid.UUID
	random := rand.New(rand.NewPCG(3, 4))
	for step := range 30_000 {
		id, ran := idAt(time.Duration(step/2-random.IntN(2)*random.IntN(3000))*time.Millisecond), false
		result, err := r.Do(id, noon.Add(time.Hour), func() uuid.UUID { ran = true; return id })
		i, known := slices.BinarySearchFunc(kept, id, uuid.UUID.Compare)
		expired := id.Compare(forgotten) <= 0
		if ran != (!known && !expired) || errors.Is(err, client.ErrRequestExpired) != expired || (result == id) == expired {
			t.Fatalf("step %d: request %v is known: %v, has run: %v, and gives %v, %v", step, id, known, ran, result, err)
		}
		if ran {
			kept = slices.Insert(kept, i, id)
		}
		if len(kept) > limit {
			forgotten, kept = kept[0], kept[1:]
		}
		if step%7000 == 0 {
			r = r.Clone()
		}
	}
}

// account embeds the table, so it needs its own MarshalJSON to include its other field.
type account struct {
	client.Requests[int]
	balance int
}

func (a account) MarshalJSON() ([]byte, error) { return json.Marshal([]any{a.balance, a.Requests}) }

// TestEmbeddedRequests fails if a method of the table takes precedence over the MarshalJSON of a state that embeds it. The
// snapshot would then lack the rest of the state.
func TestEmbeddedRequests(t *testing.T) {
	if data, err := json.Marshal(account{balance: 7}); err != nil || !bytes.HasPrefix(data, []byte("[7,")) {
		t.Errorf("the snapshot is %s, %v", data, err)
	}
}

// TestRequestsWithJSONOptions fails if the options of an encoder change the table's format, so that it cannot be read again.
func TestRequestsWithJSONOptions(t *testing.T) {
	var r client.Requests[int]
	r.SetLimit(5)
	data, err := jsonv2.Marshal(r, jsonv2.StringifyNumbers(true))
	if err = errors.Join(err, jsonv2.Unmarshal(data, &r, jsonv2.StringifyNumbers(true))); err != nil {
		t.Errorf("the snapshot is %s: %v", data, err)
	}
}

// BenchmarkRequests measures Do on a full table, with 10,000 requests a second. Every other caller's clock is behind.
func BenchmarkRequests(b *testing.B) {
	for _, behind := range []time.Duration{0, 5 * time.Second} {
		b.Run(behind.String(), func(b *testing.B) {
			var r client.Requests[int]
			var n time.Duration
			do := func() {
				n++
				at := n * 100 * time.Microsecond
				id := idAt(at - n%2*behind)
				binary.BigEndian.PutUint64(id[8:], uint64(n))
				if _, err := r.Do(id, noon.Add(at), func() int { return 1 }); err != nil {
					b.Fatal(err)
				}
			}
			for range 100_000 {
				do()
			}
			for b.Loop() {
				do()
			}
		})
	}
}
