package postgres

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/client"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
	"github.com/walle-log/walle/internal/backoff"
)

func pauseCommand() *cobra.Command {
	return remote(&cobra.Command{
		Use:   "pause [flags] STREAM",
		Short: "Keep the standbys from taking over, for maintenance",
		Long: `Until walle postgres resume, only the present primary can be promoted. While it is
down, the database takes no writes. A switch still works, and the pause then
applies to the new primary.`,
	}, pause)
}

func resumeCommand() *cobra.Command {
	return remote(&cobra.Command{Use: "resume [flags] STREAM", Short: "End a pause of failovers, with or without a primary"}, resume)
}

func pause(ctx context.Context, d database) error {
	if err := d.askPrimary(ctx, roster.Pause); err != nil {
		return err
	}
	return d.out.Result(map[string]bool{"paused": true}, "Failovers are paused until walle postgres resume.")
}

// resume ends a pause of failovers. It keeps trying, since the claim may belong to a server that has just died or is
// not the primary yet.
func resume(ctx context.Context, d database) error {
	for began := time.Now(); ; {
		state, err := d.state(ctx)
		if err != nil {
			return err
		}
		if state.Pinned == "" {
			return d.out.Result(map[string]bool{"paused": false}, "Failovers are enabled.")
		}
		if err := unpin(ctx, d); err != nil {
			if client.Code(err) != "" || time.Since(began) > 2*time.Minute || !backoff.Sleep(ctx, roster.Every) {
				return err
			}
		}
	}
}

// unpin ends a pause of failovers. Doing so needs the stream's claim. If the claim is held, unpin asks the primary to
// end the pause.
func unpin(ctx context.Context, d database) error {
	ctx, cancel := briefly(ctx)
	defer cancel()
	w, err := d.ledger.TryClaim(ctx)
	if ledger.IsHeld(err) {
		return d.askPrimary(ctx, roster.Resume)
	}
	if err != nil {
		return err
	}
	defer w.Resign()
	return w.Pin("")
}
