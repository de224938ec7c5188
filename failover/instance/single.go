package instance

import (
	"context"
	"slices"
	"strings"
)

// runSingle runs statements, one in each line, in PostgreSQL's single-user mode. That mode needs the name of some
// database, which need not accept connections. Any of the databases that initdb creates may have been dropped, so
// runSingle tries each in turn.
func (in *Instance) runSingle(ctx context.Context, statements string, settings ...string) (err error) {
	for _, database := range []string{spareDatabase, "postgres", "template0"} {
		cmd := in.Programs.command(ctx, "postgres", slices.Concat([]string{"--single"}, in.arguments(settings...), []string{database})...)
		cmd.Stdin = strings.NewReader(statements)
		err = run(cmd, nil)
		// The message may be translated, so only the name shows that it is about the database.
		if err == nil || !strings.Contains(strings.TrimPrefix(err.Error(), "postgres"), database) {
			return err
		}
	}
	return err
}
