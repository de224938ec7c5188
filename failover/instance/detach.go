package instance

import "context"

// Detach keeps a restored copy, which must be shut down, from acting in the original's place. Otherwise its
// subscriptions would consume rows from the original's slots, and its archiver would write a second history into
// the original's archive.
func (in *Instance) Detach(ctx context.Context) error {
	archiving, err := in.setting(ctx, "archive_mode")
	if err != nil {
		return err
	}
	// ALTER SUBSCRIPTION would need a session in each database.
	statements := "UPDATE pg_catalog.pg_subscription SET subenabled = false WHERE subenabled\n"
	if archiving != "off" {
		statements += "ALTER SYSTEM SET archive_mode = off\n"
	}
	return in.runSingle(ctx, statements, "exit_on_error=on", "archive_mode=off", "synchronous_commit=local", "default_transaction_read_only=off")
}
