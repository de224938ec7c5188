package client

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// CheckpointStatus tells how the checkpoints or snapshots of a stream are doing.
type CheckpointStatus struct {
	// Age is the time since the last checkpoint was committed. It is zero if there is none, or none is known yet.
	Age time.Duration
	// Overdue is how long the next checkpoint has been due, on the leader. Unlike Age it stays zero while the
	// stream is idle, and unlike Err it shows a call that hangs.
	Overdue time.Duration
	// Err is the instance's last failure to take a checkpoint, to trim the log, or to fetch the newest checkpoint.
	// The instance tries again, and Err is nil after a success.
	Err error
}

// MarshalJSON gives Err as its text, or as null.
func (s CheckpointStatus) MarshalJSON() ([]byte, error) {
	type fields CheckpointStatus // without this method
	return json.Marshal(struct {
		fields
		Err *string
	}{fields(s), errorText(s.Err)})
}

func errorText(err error) *string {
	if err == nil {
		return nil
	}
	return new(err.Error())
}

// CheckpointStatus describes the stream's checkpoints or snapshots, as this instance sees them. It makes no request.
func (r *Replica) CheckpointStatus() (s CheckpointStatus) {
	if at := r.machine.markedAt.Load(); at != 0 {
		s.Age = max(time.Since(time.UnixMicro(at)), time.Millisecond) // a node's clock may be ahead
	} else { // a follower that has restarted
		for i := range r.peers.others() {
			s.Age = cmp.Or(s.Age, i.elapsed(i.AgesMS[r.stream]))
		}
	}
	if f := r.machine.unfetched.Load(); f != nil {
		s.Err = f.err
	}
	if g := r.reign.Load(); g != nil {
		s.Err = cmp.Or(g.schedule.failure.get(), g.trimmer.problem(), s.Err)
		if since := g.schedule.dueSince.Load(); since != 0 {
			s.Overdue = now() - time.Duration(since)
		}
	}
	return s
}

// lastError is the outcome of the last attempt at something. Any goroutine may use it.
type lastError struct{ err atomic.Pointer[error] }

func (l *lastError) set(err error) { l.err.Store(&err) }

func (l *lastError) get() error {
	if err := l.err.Load(); err != nil {
		return *err
	}
	return nil
}

// checkpointReport is the part of an announcement that carries the CheckpointStatus of each partition. It holds
// only a few short error texts, because a thousand partitions may fail at once, just when their logs are filling
// the disks.
type checkpointReport struct {
	// Only for the partitions that the instance leads.
	AgesMS    map[stream]int64 `json:"checkpoint_ages_ms,omitempty"`
	OverdueMS map[stream]int64 `json:"checkpoints_overdue_ms,omitempty"`
	// The failed partitions, by the text of their error.
	Failures map[string][]stream `json:"checkpoint_failures,omitempty"`
}

const (
	maxFailureTexts  = 8
	maxFailureLength = 300
	otherFailure     = "one of many failures; see the Status or the log of that instance"
)

func reportCheckpoints(partitions []PartitionStatus) checkpointReport {
	r := checkpointReport{AgesMS: map[stream]int64{}, OverdueMS: map[stream]int64{}, Failures: map[string][]stream{}}
	for _, p := range partitions {
		if p.Leading && p.Checkpoint.Age > 0 {
			r.AgesMS[stream(p.Stream)] = p.Checkpoint.Age.Milliseconds()
		}
		if ms := p.Checkpoint.Overdue.Milliseconds(); ms > 0 {
			r.OverdueMS[stream(p.Stream)] = ms
		}
		if p.Checkpoint.Err != nil {
			text := fmt.Sprintf("%.*s", maxFailureLength, p.Checkpoint.Err.Error())
			if r.Failures[text] == nil && len(r.Failures) >= maxFailureTexts {
				text = otherFailure
			}
			r.Failures[text] = append(r.Failures[text], stream(p.Stream))
		}
	}
	return r
}

func (r checkpointReport) failuresByStream() map[stream]error {
	all := make(map[stream]error)
	for text, streams := range r.Failures {
		for _, s := range streams {
			all[s] = errors.New(text)
		}
	}
	return all
}

// elapsed takes a duration that the instance has announced, and adds the time since that announcement. Zero stays
// zero.
func (i *instance) elapsed(ms int64) time.Duration {
	if ms == 0 {
		return 0
	}
	return time.Duration(ms)*time.Millisecond + now() - i.heard
}
