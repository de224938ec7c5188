package client

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"
)

// Requests remembers the results of the latest requests, so that a request which is repeated takes effect once. Keep it in
// your state, and in your snapshots: it works with encoding/json and encoding/gob, if R does. Like the rest of the state,
// it needs your lock if you use it outside of the callbacks of State.
//
// The caller gives each request an id from uuid.NewV7, which contains the time, and repeats it with each retry. When the
// table is full, it forgets the oldest id, and from then on refuses that id and all older ones. So a late retry is an error,
// and never a duplicate.
//
// The zero value is an empty table for 100,000 requests.
type Requests[R any] struct {
	limit     int
	forgotten uuid.UUID // the greatest id that was evicted
	results   resultList[R]
}

// requestTable is the stored format of Requests. It includes the limit: instances with different limits would refuse
// different ids.
type requestTable[R any] struct {
	Limit     int                `json:"limit"`
	Forgotten uuid.UUID          `json:"forgotten"`
	Results   []requestResult[R] `json:"results"` // in the order of their ids
}

const (
	defaultRequestLimit = 100_000
	// maxRequestLead is how far a caller's clock may be ahead of the cluster's. Ids from further ahead would stay in the
	// table, crowd the others out, and in the end make it refuse the ids of correct clocks.
	maxRequestLead = 10 * time.Second
)

// The errors of [Requests.Do]. A command's function may return them: unlike its other errors they do not stop the replica,
// and Call returns them.
var (
	// ErrRequestExpired means that the table no longer knows whether the request has run. It did not run this time.
	ErrRequestExpired = errors.New("the request is too old to tell whether it has run")
	// ErrRequestID means that the id is no UUIDv7, or more than ten seconds ahead. The request has not run.
	ErrRequestID = errors.New("the request has an invalid id")
)

// refusal is the result of a command whose function has returned an error of Requests.Do.
type refusal struct{ err error }

func isRefusedRequest(err error) bool {
	return errors.Is(err, ErrRequestExpired) || errors.Is(err, ErrRequestID)
}

// SetLimit sets how many requests the table remembers, at least one. Choose the largest number of requests that can
// arrive during the longest series of retries. All instances must set it at the same entry, so call it only from a
// command, or with a constant that no version changes when you make the empty state. A snapshot brings its own limit.
func (r *Requests[R]) SetLimit(limit int) {
	r.limit = max(limit, 1)
	r.evict()
}

// Do returns the remembered result if the request has run before. For a new request, Do calls run and remembers the
// result. Pass [Command.Time] as the parameter at.
func (r *Requests[R]) Do(id uuid.UUID, at time.Time, run func() R) (result R, err error) {
	result, known := r.results.find(id)
	made := time.UnixMilli(int64(binary.BigEndian.Uint64(id[:]) >> 16)).UTC()
	switch {
	case known:
		return result, nil
	case id[6]>>4 != 7:
		return result, fmt.Errorf("%w: %v is no UUIDv7", ErrRequestID, id)
	case id.Compare(r.forgotten) <= 0:
		return result, fmt.Errorf("%w: its id %v is from %v", ErrRequestExpired, id, made)
	case made.Sub(at) > maxRequestLead:
		return result, fmt.Errorf("%w: %v is from %v, which is in the future", ErrRequestID, id, made)
	}
	result = run()
	if id.Compare(r.forgotten) > 0 { // run may have changed the table, with SetLimit or with requests of its own
		r.results.add(id, result)
		r.evict()
	}
	return result, nil
}

func (r *Requests[R]) evict() {
	r.limit = cmp.Or(r.limit, defaultRequestLimit)
	for r.results.size > r.limit {
		r.forgotten = r.results.removeFirst()
	}
}

// Clone returns a copy for State.Snapshot. The results are copied as by an assignment.
func (r Requests[R]) Clone() Requests[R] {
	r.results = r.results.clone()
	return r
}

func (r Requests[R]) table() requestTable[R] {
	return requestTable[R]{r.limit, r.forgotten, r.results.all()}
}

// MarshalJSON encodes the table with its limit.
func (r Requests[R]) MarshalJSON() ([]byte, error) {
	// Rejected: MarshalJSONTo, which saves a copy. It would take precedence over the MarshalJSON of a state that embeds the
	// table, so a snapshot would lack the state's other fields.
	return json.Marshal(r.table())
}

// UnmarshalJSON replaces the table.
func (r *Requests[R]) UnmarshalJSON(data []byte) error {
	return r.replace(func(t any) error { return json.Unmarshal(data, t) })
}

// MarshalBinary encodes the table with its limit, in the format of encoding/gob.
func (r Requests[R]) MarshalBinary() ([]byte, error) {
	var data bytes.Buffer
	err := gob.NewEncoder(&data).Encode(r.table())
	return data.Bytes(), err
}

// UnmarshalBinary replaces the table.
func (r *Requests[R]) UnmarshalBinary(data []byte) error {
	return r.replace(gob.NewDecoder(bytes.NewReader(data)).Decode)
}

func (r *Requests[R]) replace(decode func(any) error) error {
	var t requestTable[R]
	if err := decode(&t); err != nil {
		return err
	}
	if t.Limit < 0 || !slices.IsSortedFunc(t.Results, func(a, b requestResult[R]) int { return a.ID.Compare(b.ID) }) {
		return errors.New("the table of requests is damaged")
	}
	*r = Requests[R]{t.Limit, t.Forgotten, newResultList(t.Results)}
	return nil
}
