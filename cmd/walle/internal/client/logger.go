package client

import (
	"context"
	"io"
	"log/slog"
	"strings"
)

// Logger returns a logger for the Go client of a command that reports on its claims in its own words. It drops the
// client's messages that a claim begins or ends.
func Logger(out io.Writer) *slog.Logger {
	return slog.New(withoutLeadership{slog.NewTextHandler(out, nil)})
}

type withoutLeadership struct{ slog.Handler }

func (h withoutLeadership) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "walle: this program ") {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}
