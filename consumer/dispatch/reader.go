package dispatch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/walle-log/walle/consumer"
	"github.com/walle-log/walle/consumer/queue"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/replication"
)

// Read is Receive for the one reader of a consumer. It always returns the entries directly after the position, so a
// reader whose work has failed cannot skip them. It calls renew while it waits, and before it returns.
func (s *Service) Read(ctx context.Context, r *consumer.Reader, want Demand, renew func() error) (*Batch, error) {
	for t := (Target{Log: r.Log()}); ; {
		over := !time.Now().Before(want.Until)
		stream, bounds, err := s.streamOf(ctx, t, engine.Recent)
		if err == nil && over && want.Consistency != engine.Recent && bounds.Commit < r.Position()+replication.EntryID(want.Limit) {
			stream, bounds, err = s.streamOf(ctx, t, want.Consistency)
		}
		if err != nil {
			return nil, err
		}
		if err := renew(); err != nil {
			return nil, err
		}
		if bounds.Commit > r.Position() || over {
			b := &Batch{service: s, target: t, stream: stream, recovered: r.Stream().Config.Recovered,
				receipt: Receipt{history: historyOf(r.Log(), r.Stream())}}
			last := stream.Lost().Reach(r.Position()+1, bounds.Commit)
			for id := r.Position() + 1; id <= last && len(b.rest) < want.Limit; id++ {
				b.rest = append(b.rest, queue.Delivery{ID: id})
			}
			return b, nil
		}
		waiting, cancel := context.WithTimeout(ctx, min(time.Until(want.Until), r.Lease()/4, time.Second))
		_, err = s.Engine.WaitCommit(waiting, stream.ID, stream.Config, r.Position())
		if err != nil {
			<-waiting.Done() // the next iteration reports the error
		}
		cancel()
		if ctx.Err() != nil {
			return nil, cancelled(ctx)
		}
	}
}

// Judge returns the verdict on each receipt of the one reader of a consumer.
func Judge(r *consumer.Reader, receipts []Receipt) []queue.Verdict {
	verdicts, now := make([]queue.Verdict, len(receipts)), historyOf(r.Log(), r.Stream())
	for i, receipt := range receipts {
		if receipt.history != now {
			verdicts[i] = queue.Restarted
		} else if receipt.Entry <= r.Position() {
			verdicts[i] = queue.Done
		}
	}
	return verdicts
}

// PositionAfter returns the position that a consumer's single reader reaches by acknowledging receipts. It fails if
// the receipts would skip an entry.
func PositionAfter(r *consumer.Reader, receipts []Receipt) (replication.EntryID, error) {
	var ids []replication.EntryID
	for i, verdict := range Judge(r, receipts) {
		if verdict == queue.Counts {
			ids = append(ids, receipts[i].Entry)
		}
	}
	slices.Sort(ids)
	position := r.Position()
	for _, id := range ids {
		if id > position+1 {
			return 0, &engine.Error{Op: "check", Kind: engine.KindInvalid, Err: consumer.ErrOutOfRange, Entry: r.Position() + 1,
				Detail: fmt.Sprintf("Cannot acknowledge entry %d before entry %d.", id, position+1),
				Hint:   "The position is unchanged. A consumer with one reader acknowledges its entries in order."}
		}
		position = id
	}
	return position, nil
}
