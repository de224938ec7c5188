package postgres

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/walle-log/walle/cmd/walle/internal/output"
	"github.com/walle-log/walle/failover/ledger"
	"github.com/walle-log/walle/failover/roster"
)

func backupCommand() *cobra.Command {
	return remote(&cobra.Command{
		Use:   "backup [flags] STREAM",
		Short: "Have the primary take a base backup now, and wait for it",
	}, func(ctx context.Context, d database) error {
		if err := d.askPrimary(ctx, roster.Backup); err != nil {
			return err
		}
		state, err := d.state(ctx)
		if err != nil || len(state.Backups) == 0 {
			return cmp.Or(err, ledger.ErrNoBackup)
		}
		b := state.Backups[len(state.Backups)-1]
		return d.out.Result(backupRow{From: b.Time, Bytes: b.Bytes}, fmt.Sprintf("Took a base backup of %s.", output.Bytes(b.Bytes)))
	})
}

func backupsCommand() *cobra.Command {
	return remote(&cobra.Command{
		Use:   "backups [flags] STREAM",
		Short: "List the base backups, and the times that each restores",
	}, func(ctx context.Context, d database) error {
		if _, err := d.state(ctx); err != nil { // fail early, since the rest may take long if it reads the archive
			return err
		}
		backups, err := d.ledger.AllBackups(ctx)
		if err != nil {
			return err
		}
		rows := make([]backupRow, len(backups))
		for i, b := range backups {
			rows[i] = backupRow{From: b.Time, Bytes: b.Bytes}
			if i > 0 {
				rows[i-1].Until = b.Time
			}
		}
		return output.Rows(d.out, rows)
	})
}

type backupRow struct {
	From  time.Time `json:"restores_from"`
	Until time.Time `json:"restores_until,omitzero"`
	Bytes int64     `json:"bytes,omitempty"`
}

func (backupRow) Columns() []output.Column {
	return []output.Column{output.Left("RESTORES FROM"), output.Left("UNTIL"), output.Right("SIZE")}
}

func (b backupRow) Cells() []output.Cell {
	const exact = "2006-01-02T15:04:05.000000Z07:00" // so that restore --until accepts the first time
	until, size := output.Text("now"), output.Unknown
	if !b.Until.IsZero() {
		until = output.Text(b.Until.Local().Format(exact))
	}
	if b.Bytes > 0 {
		size = output.Text(output.Bytes(b.Bytes))
	}
	return []output.Cell{output.Text(b.From.Local().Format(exact)), until, size}
}
