package sequencer

import (
	"context"
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/row"
	"github.com/walle-log/walle/replication"
)

// search looks for the rows of requests in doubt among the committed entries of one history of a stream.
type search struct {
	*Config
	stream replication.StreamID
	broken *pipe // the pipe that carried the requests; its field recovered identifies the history
	next   *pipe // the new pipe, whose first answer has said where the log ends
}

// findings holds the result of a search.
type findings struct {
	present map[*request]bool   // requests that may have been appended; all others certainly were not
	own     map[*request]Result // requests that were certainly appended (S15)
}

// These constants limit how much a search reads, since the node's other appends to the stream wait for the search.
const (
	maxSearchEntries = 1_000_000
	maxSearchBytes   = 256 << 20
)

var (
	errSearchTooLong = errors.New("too much was appended meanwhile")
	errSearchShort   = errors.New("not all entries could be read")
)

// find looks for the rows of requests in the log. The parameter through is the last entry to read. sentAfter holds a
// copy of request.after for each request, since the search runs without the sender's mutex.
func (s search) find(
	ctx context.Context, sentAfter map[*request]replication.EntryID, through replication.EntryID,
) (findings, error) {
	desc, err := s.describe()
	if err != nil {
		return findings{}, err
	}
	after, lastEqual := through, make(map[uint64]replication.EntryID) // by the digest of a row
	witnessed := newRecognizer(desc.Schema)
	for r := range sentAfter {
		witnessed.lookFor(r)
		after = min(after, sentAfter[r])
		for _, data := range r.Rows {
			lastEqual[digest(desc.Schema, data)] = 0
		}
	}
	err = s.read(ctx, desc, after, through, func(e *replication.Entry) {
		sum := digest(desc.Schema, e.Data)
		if _, wanted := lastEqual[sum]; wanted {
			lastEqual[sum] = e.ID
		}
		witnessed.visit(e, sum)
	})
	if err != nil {
		return findings{}, err
	}
	present := make(map[*request]bool)
	for r := range sentAfter {
		isInLog := func(data []byte) bool { return lastEqual[digest(desc.Schema, data)] > sentAfter[r] }
		present[r] = r.mayBeAppended(isInLog)
	}
	own, err := s.ownGroups(ctx, witnessed, sentAfter)
	if err == nil {
		_, err = s.describe()
	}
	return findings{present, own}, err
}

// mayBeAppended reports whether a request may have been appended, judging by which of its rows are in the log. A group
// is atomic, so one absent row proves that the request was not appended, unless the sequencer may have skipped that
// row.
func (r *Request) mayBeAppended(isInLog func(row []byte) bool) (may bool) {
	for i, data := range r.Rows {
		switch {
		case isInLog(data):
			may = !r.DryRun
		case r.onConflict(i) == Fail:
			return false
		}
	}
	return may
}

// describe returns the stream's description. It fails if the stream is gone, or if a recovery has changed its history
// since the requests were sent.
func (s search) describe() (state.Desc, error) {
	switch desc, ok := s.Catalog.Snapshot().StreamByID(s.stream); {
	case !ok:
		return desc, refusal(engine.KindNoStream, "")
	case desc.IsRecovering() || desc.Config.Recovered != s.broken.recovered:
		return desc, errRecovered
	default:
		return desc, nil
	}
}

// read visits the entries from after+1 to through. It fails if it cannot read all of them.
func (s search) read(ctx context.Context, desc state.Desc, after, through replication.EntryID, visit func(*replication.Entry)) error {
	if after == through {
		return nil
	}
	if through-after > maxSearchEntries {
		return errSearchTooLong
	}
	if _, err := s.Engine.WaitCommit(ctx, s.stream, desc.Config, through-1); err != nil {
		return err
	}
	req := engine.ReadRequest{Stream: s.stream, Config: desc.Config, From: after + 1, To: through}
	scan := s.Engine.ReadWithin(req, engine.Bounds{First: req.From, Commit: req.To})
	defer scan.Close()
	for bytes := 0; after < through; after++ {
		if !scan.Next(ctx) || scan.Entry().ID != after+1 {
			return errors.Join(scan.Err(), errSearchShort)
		}
		bytes += len(scan.Entry().Data)
		if bytes > maxSearchBytes {
			return errSearchTooLong
		}
		visit(scan.Entry())
		progress.Report(ctx)
	}
	return nil
}

// cutRow holds the parts of a row before and after its version, which is the only field that a sequencer assigns.
type cutRow struct{ before, version, after []byte }

func cutVersion(schema *state.Schema, data []byte) cutRow {
	field, versioned := schema.VersionIndex()
	if !versioned {
		return cutRow{before: data}
	}
	version, rest, _ := row.CutAt(data, field) // a malformed row is never appended
	return cutRow{data[:len(data)-len(rest)-len(version)], version, rest}
}

// digest returns a hash that is the same for a row and for the entry that was made from it. A collision merely leaves
// an outcome unknown.
func digest(schema *state.Schema, data []byte) uint64 {
	cut := cutVersion(schema, data)
	return 31*xxhash.Sum64(cut.before) + xxhash.Sum64(cut.after)
}
