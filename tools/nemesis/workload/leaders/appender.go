package leaders

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/tools/nemesis/campaign"
)

const appenderStream = "led_by_go"

// Appender is a workload with one leader that uses the Go client. It keeps appending, so that its renewals queue
// behind syncs. It must not lose its claim.
type Appender struct {
	run    *campaign.Run
	client *client.Client
	claim  *client.Claim
}

// newClient returns a client that ends with the run, and has a log of its own.
func newClient(r *campaign.Run, name string) (*client.Client, error) {
	config, err := pgx.ParseConfig(r.Cluster.URL())
	if err != nil {
		return nil, err
	}
	log, err := os.Create(r.Site.Path(name + ".log"))
	if err != nil {
		return nil, err
	}
	config.DialFunc = r.Site.Dial
	c := client.NewFromConfig(config)
	c.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	r.Site.OnClose(func() error {
		c.Close()
		return log.Close()
	})
	return c, nil
}

// Prepare claims the stream.
func (w *Appender) Prepare(ctx context.Context, r *campaign.Run) (err error) {
	w.run = r
	if w.client, err = newClient(r, "appender"); err != nil {
		return err
	}
	return w.campaign(ctx)
}

func (w *Appender) campaign(ctx context.Context) (err error) {
	w.claim, err = w.client.Campaign(ctx, appenderStream, client.Options{Lease: w.run.Lease, Create: true})
	return err
}

// Work appends, and campaigns again after a loss.
func (w *Appender) Work(ctx context.Context) {
	for backoff.Sleep(ctx, lookEvery) {
		_, err := w.claim.Append(ctx, []byte("x"))
		if err == nil {
			w.run.Count("appends of a Go leader", 1)
		} else if !w.claim.Valid() {
			w.run.LeaderFailed(appenderStream, w.run.Now(), fmt.Sprint("the Go leader has lost its claim: ", err))
			if w.campaign(ctx) != nil {
				return
			}
		}
	}
}

// Judge has nothing to add: each loss is judged when it happens.
func (w *Appender) Judge(context.Context) error { return nil }
