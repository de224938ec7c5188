package client

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// repeatable matches the beginning of a definition that may be sent again after an unknown outcome.
var repeatable = regexp.MustCompile(`(?is)^(\s|--[^\n]*\n|/\*.*?\*/)*CREATE\s+(OR\s+ALTER|\w+\s+IF\s+NOT\s+EXISTS)\b`)

// Define runs CREATE OR ALTER statements in order, and stops at the first error. Call it when your program starts; any
// number of instances may do so at once. It retries until ctx ends. The Logger gets a warning for each stated value that
// the cluster does not apply, such as the shorter retention of an older version.
//
// Each argument is one statement, which may also be a CREATE … IF NOT EXISTS.
func (c *Client) Define(ctx context.Context, statements ...string) error {
	for i, statement := range statements {
		if !repeatable.MatchString(statement) {
			return fmt.Errorf("statement %d may be repeated, so it must be a CREATE OR ALTER or a CREATE … IF NOT EXISTS", i+1)
		}
	}
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	for i, statement := range statements {
		define := func(conn *conn) error { return conn.define(statement) }
		if err := c.retry(ctx, "", func() error { return c.borrow(ctx, define) }); err != nil {
			return fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return nil
}

// define runs a statement, and logs all its warnings. An error includes the server's hint, which tells the user what
// to do next.
func (c *conn) define(statement string) error {
	c.defining = true
	_, err := c.query(statement)
	c.defining = false
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Hint != "" {
		return fmt.Errorf("%w. %s", err, strings.TrimSpace(refused.Detail+" "+refused.Hint))
	}
	return err
}
