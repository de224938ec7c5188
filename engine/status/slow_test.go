package status

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/walle-log/walle/internal/progress"
	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

func (c *steppedClock) Wall() int64 { return 0 }

// askingThrough returns the inspector of node 1, whose calls to other nodes go to the function call.
func askingThrough(call rpc.PeersFunc[replication.NodeID]) *Inspector {
	return New(Config{Self: 1, Peers: call, Clock: new(steppedClock), Closing: context.Background(),
		Timeout: func() time.Duration { return time.Second },
		Newest:  func(_ replication.StreamID, c replication.Configuration) replication.Configuration { return c },
		Failure: func(_ string, _ replication.StreamID, err error) error { return err },
	})
}

// An answer that is still arriving over a slow link must not be thrown away.
func TestReignsOverSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := askingThrough(func(ctx context.Context, _ replication.NodeID, _ string, _ []byte) ([]byte, error) {
			for range 10 {
				time.Sleep(time.Second / 2)
				progress.Report(ctx)
			}
			return []byte(`[{"Hosted": true}]`), ctx.Err()
		})
		if _, err := in.Reigns(t.Context(), 7, replication.Configuration{Number: 1, Members: []replication.NodeID{2}}); err != nil {
			t.Error(err)
		}
	})
}

// AwaitSpaces must ask a node itself, even while calls of Spaces keep failing to get an answer from that node.
func TestAwaitSpacesBesideFailures(t *testing.T) {
	var mux rpc.Mux
	spaceCall.Handle(&mux, rpc.Infallible(func(context.Context, rpc.None) node.Space { return node.Space{} }))
	in := askingThrough(func(ctx context.Context, _ replication.NodeID, method string, request []byte) ([]byte, error) {
		if ctx.Err() != nil {
			return nil, errors.New("cancelled")
		}
		return mux.Serve(ctx, method, request)
	})
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	var unanswered atomic.Int64
	for n := replication.NodeID(2); n < 2000; n++ {
		nodes := []replication.NodeID{n}
		var both sync.WaitGroup
		both.Go(func() { in.Spaces(cancelled, nodes) })
		both.Go(func() {
			if !in.AwaitSpaces(t.Context(), nodes)[0].Known {
				unanswered.Add(1)
			}
		})
		both.Wait()
	}
	if n := unanswered.Load(); n > 0 {
		t.Errorf("%d nodes were not asked", n)
	}
}
