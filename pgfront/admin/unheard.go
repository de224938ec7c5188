package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// A change is committed in the catalog before all nodes have heard of it. If the nodes that have not heard ("unheard"
// nodes) can keep serving the old state, the statement has neither succeeded nor failed. Its outcome is then reported
// as unknown.

// judgeUnheard turns an error into an unknown outcome if the error says that a stream's writer or readers may not know
// of a change.
func judgeUnheard(err error) error {
	unheard, ok := errors.AsType[*catalog.UnheardError](err)
	if !ok {
		return err
	}
	return errNotInForce("drop/alter", fmt.Sprintf("%s, so some sessions may still use \"%s\" as it was", whyUnheard(unheard), quote.Line(unheard.Stream)))
}

func errNotInForce(op, reason string) error {
	return &engine.Error{Op: op, Stream: replication.SystemStream, Kind: engine.KindUnknown,
		Detail: "The catalog has the change, but " + reason + ".",
		Hint:   "Do not rely on the change until walle.nodes shows all nodes alive, or you have stopped the others."}
}

// noticeForced warns that some sessions may not know of a change yet. The statement has accepted that risk because of
// FORCE.
func noticeForced(s Session, unheard *catalog.UnheardError) {
	s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "some sessions may not know of the change of \"%s\" yet", quote.Line(unheard.Stream)).
		WithDetail("The change is made, but %s. Until they learn of it, the old name may be used.", whyUnheard(unheard)))
}

func whyUnheard(unheard *catalog.UnheardError) string {
	if unheard.Node == "" {
		return "a majority of the replicas has not confirmed it"
	}
	return fmt.Sprintf("node \"%s\" cannot be reached", unheard.Node)
}

// judgeUnheardRights returns the outcome of a statement that removes rights. The outcome is unknown if the nodes that
// have not confirmed the change form a majority of an affected stream. Otherwise every new append and default read
// involves a node that knows the change, so a warning is enough.
func judgeUnheardRights(s Session, unheard catalog.UnheardNodes, scopes ...rights.Scope) error {
	nodes := strings.Join(unheard.Names, ", ")
	if slices.ContainsFunc(scopes, func(scope rights.Scope) bool { return scope.HasAny(unheard.Served) }) {
		return errNotInForce("change", fmt.Sprintf("the nodes that have not confirmed it (%s) can serve a stream by themselves, with the old rights", nodes))
	}
	if nodes != "" {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "not all nodes know of the change yet").
			WithDetail("Until they learn of it, these nodes go by the old rights: %s.", nodes))
	}
	return nil
}
