package health

import (
	"bytes"
	"context"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/statelog"
	"github.com/walle-log/walle/replication"
)

const (
	// StateExpires is the note that a retention may trim the only snapshot or base backup of a service.
	StateExpires Problem = "state_expires"
	// ServiceUndeclared is the note that a stream seems to hold a service's state, and lacks the option service.
	ServiceUndeclared Problem = "service_undeclared"
)

const (
	// sampleEntries is how many entries are read to decide what a stream holds. One is not enough, because one random
	// entry in 40 looks like an entry of a replicated state.
	sampleEntries = 4
	// samplesPerLook limits the streams that one look reads, so that a node that starts with many streams spreads its
	// reads over time.
	samplesPerLook = 100

	postgresMagic = "WPG1"
)

// stateWatch finds the streams of client.Replicate and of walle postgres that lack the option service. The catalog does not
// know which program writes such a stream, so the watch reads the last entries of each candidate, usually once.
type stateWatch struct {
	engine  *engine.Engine
	samples map[replication.StreamID]stateSample
}

type stateSample struct {
	commit  replication.EntryID // the stream's commit when it was read
	isState bool
	settled bool
	likely  bool // isState holds, and is unlikely to be a coincidence
}

func (w *stateWatch) look(ctx context.Context, snapshot *state.Snapshot, self replication.NodeID, found chores) {
	samples, reads := make(map[replication.StreamID]stateSample), 0
	declarable := snapshot.ClusterVersion() >= state.Version14
	for d := range snapshot.Held(self) {
		expires := d.Retention != state.Retention{}
		if !MayHoldState(&d) || (!expires && !declarable) {
			continue
		}
		s := w.samples[d.ID]
		if !s.settled && reads < samplesPerLook {
			if known, _ := w.engine.Tiers.Local(d.ID); known.Commit != s.commit {
				s = sampleState(ctx, w.engine, engine.ReadRequest{Stream: d.ID, Config: d.Config,
					From: known.First, To: known.Commit, Local: true})
				reads++
			}
		}
		switch {
		case s.isState && expires:
			found.add(StateExpires, d.ID)
		case s.likely:
			found.add(ServiceUndeclared, d.ID)
		}
		samples[d.ID] = s
	}
	w.samples = samples
}

// MayHoldState reports whether a stream could hold a service's state without declaring a service, so that only its
// entries can tell.
func MayHoldState(d *state.Desc) bool {
	return d.Service == "" && d.Schema == nil && !d.Shared && d.Consumer == nil
}

// HoldsState reports whether the last entries of a range look like those of client.Replicate or walle postgres. It is
// false if they cannot be read, or are too few to tell.
func HoldsState(ctx context.Context, e *engine.Engine, req engine.ReadRequest) bool {
	return sampleState(ctx, e, req).likely
}

// sampleState reads the last entries up to req.To. After a failure, the stream is not read again until it has
// grown.
//
// req.From must be set. A read without it pins the stream, whose trimmed entries then stay on the disks for ten
// minutes.
func sampleState(ctx context.Context, e *engine.Engine, req engine.ReadRequest) stateSample {
	ctx, cancel := context.WithTimeout(ctx, headTimeout)
	defer cancel()
	s := stateSample{commit: req.To}
	req.Descending, req.Few = true, 1
	scan, err := e.Read(ctx, req)
	if err != nil {
		return s
	}
	defer scan.Close()
	for n := 1; !s.settled && scan.Next(ctx); n++ {
		s.isState = isOfState(scan.Entry().Data)
		s.settled = !s.isState || n == sampleEntries
		s.likely = s.isState && (n >= sampleEntries-1 || bytes.HasPrefix(scan.Entry().Data, []byte(postgresMagic)))
	}
	return s
}

// isOfState recognizes the stored formats of package statelog and of failover/ledger.
func isOfState(data []byte) bool {
	return statelog.Parse(data).Kind != statelog.Foreign || bytes.HasPrefix(data, []byte(postgresMagic))
}
