package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// sustained appends to many streams in turn until they hold --volume, as a service with a stream for each partition
// does. It shows what changes as the data grow.
type sustained struct{}

const (
	sustainedStreams  = 500
	sustainedSessions = 4
	// sustainedTick is how often a session of an open loop sends the appends that are due. A separate write for each
	// append would take an eighth of a small machine's processor time. The wait for the tick counts as latency.
	sustainedTick = time.Millisecond
	// sustainedPeriod is the length of the first and the last part of a run, whose rates are compared. A short run
	// uses shorter parts.
	sustainedPeriod = time.Minute
)

var errOwnStreams = errors.New("the load creates its streams: leave --stream out")

func (sustained) prepare(ctx context.Context, s *site, p params) (work, error) {
	if s.stream != "" {
		return nil, errOwnStreams
	}
	var other work
	if p.beside != "" { // this comes first, so that a backup begins with the backlog
		var err error
		if other, err = companions[p.beside](ctx, s, p); err != nil {
			return nil, err
		}
	}
	writers, err := s.partitionWriters(ctx, p)
	if err != nil {
		return nil, err
	}
	appending := together(writers)
	if other != nil {
		appending = alongside(appending, other)
	}
	if p.slowest > 0 && s.demo != nil {
		appending = alongside(appending, probeStalls(s.demo.Dir))
	}
	return func(ctx context.Context, r *recorder) error {
		err := appending(ctx, r)
		r.offer(p.rate)
		if period, first, last := r.firstAndLast(sustainedPeriod); p.rate == 0 && first > 0 {
			r.note("the rate of the last %d s was %.0f %% of that of the first", period, 100*last/first)
		}
		return err
	}, nil
}

// partitionWriters returns pipes that share --streams new streams.
func (s *site) partitionWriters(ctx context.Context, p params) ([]*pipe, error) {
	streams := p.streams
	if streams == 0 {
		streams = sustainedStreams
	}
	sessions := min(streams, sustainedSessions)
	var writers []*pipe
	for i := range sessions {
		w, err := s.partitionWriter(ctx, p, i, (streams+i)/sessions)
		if err != nil {
			return nil, err
		}
		w.inFlight, w.pace.rate = max(1, p.inFlight/sessions), p.rate/float64(sessions)
		w.pace.tick = sustainedTick
		writers = append(writers, w)
	}
	return writers, nil
}

// partitionWriter creates the given number of streams, and returns a pipe that appends to them in turn.
func (s *site) partitionWriter(ctx context.Context, p params, session, streams int) (*pipe, error) {
	if !p.spread {
		session = 0
	}
	conn, err := s.connect(ctx, session)
	if err != nil {
		return nil, err
	}
	options := ""
	if p.retention > 0 {
		options = fmt.Sprintf("WITH (retention_bytes = '%dB')", int64(p.retention))
	}
	names := make([]string, streams)
	for i := range names {
		if names[i], err = s.newStreamAs(ctx, conn, options); err != nil {
			return nil, err
		}
		if _, err := conn.Exec(ctx, "CLAIM STREAM "+names[i]+" NOWAIT WITH (writer = 'walle bench')"); err != nil {
			return nil, err
		}
		if _, err := conn.Prepare(ctx, names[i], "INSERT INTO "+names[i]+" (data) VALUES ($1)"); err != nil {
			return nil, err
		}
	}
	return s.pipeOn(ctx, conn, insertInTurn(newPayloads(p.size, uint64(len(s.made))), names), batchOf(int(p.size.most)))
}

// insertInTurn returns an encoder that uses the prepared statements one after the other.
func insertInTurn(data *payloads, statements []string) encoder {
	bind, turn := &pgproto3.Bind{ParameterFormatCodes: []int16{1}, Parameters: make([][]byte, 1)}, 0
	return func(dst []byte) ([]byte, int, int, error) {
		bind.PreparedStatement, bind.Parameters[0] = statements[turn%len(statements)], data.next()
		turn++
		dst, err := encode(dst, bind, &pgproto3.Execute{}, &pgproto3.Sync{})
		return dst, 1, len(bind.Parameters[0]), err
	}
}
