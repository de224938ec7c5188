package session

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/pgfront/claiming"
	"github.com/walle-log/walle/pgfront/cluster"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/query/pgerror"
)

// WarnDetached implements claiming.Session.
func (cs *Claims) WarnDetached(c *claiming.Claim) {
	noun, name := cluster.Noun(*c.Desc()), c.Desc().Name
	warning := pgerror.Newf(pgerrcode.Warning, "%s \"%s\" was not released, but this session no longer holds it", noun, name).
		WithDetail("The program that claimed it may still rely on its lease, which runs for up to %v more.", c.Lease()).
		WithHint("To free it at once, use RELEASE %s %s first.", strings.ToUpper(noun), quote.Name(name))
	if c.Exit() == claiming.Replaced {
		warning.Hint += " If another client has claimed it, a pool shares this session: use session mode."
	}
	cs.notice("WARNING", warning)
}

// close ends all claims when the session ends. It takes no longer than the timeout.
func (cs *Claims) close(terminated bool, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cs.Close(ctx, terminated)
}

// shutdownError returns failure.ErrShutdown, with a detail that says how long the session's leases remain valid.
func (cs *Claims) shutdownError() *pgerror.Error {
	var kept []string
	for c := range cs.All() {
		if c.Err() == nil {
			kept = append(kept, fmt.Sprintf("The lease on %s \"%s\" runs for up to %v more.",
				cluster.Noun(*c.Desc()), c.Desc().Name, c.Lease()))
		}
	}
	if len(kept) == 0 {
		return failure.ErrShutdown
	}
	slices.Sort(kept)
	told := *failure.ErrShutdown
	told.Detail = strings.Join(kept, " ")
	told.Hint = "Connect to another node, and claim again: CLAIM waits until the lease has run out, " +
		"unless it has the same token."
	return &told
}
