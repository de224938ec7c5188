package admin

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/quote"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// A change is in the catalog before it is in force. If nodes that have not heard of it can go on without it, the statement
// has neither succeeded nor failed, and its outcome is reported as unknown.

// judgeUnheard turns the error about a change that a stream's writer or readers may not know into an unknown outcome.
func judgeUnheard(err error) error {
	unheard, ok := errors.AsType[*catalog.UnheardError](err)
	if !ok {
		return err
	}
	return errNotInForce(fmt.Sprintf("%s, so some sessions may still use \"%s\" as it was", whyUnheard(unheard), quote.Line(unheard.Stream)))
}

func errNotInForce(reason string) error {
	return &engine.Error{Op: "drop/alter", Stream: replication.SystemStream, Kind: engine.KindUnknown,
		Detail: "The catalog has the change, but " + reason + ".",
		Hint:   "Do not rely on the change until walle.nodes shows all nodes alive, or you have stopped the others."}
}

// noticeForced tells the client what its FORCE has accepted.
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

// judgeUnheardRights returns the outcome of a statement that takes rights away. Nodes that have no majority of any stream
// serve neither appends nor default reads without a node that has the change, so they only need a warning.
func judgeUnheardRights(s Session, unheard catalog.UnheardNodes) error {
	nodes := strings.Join(unheard.Names, ", ")
	if unheard.CanServe {
		return errNotInForce(fmt.Sprintf("the nodes that have not confirmed it (%s) can serve a stream by themselves, with the old rights", nodes))
	}
	if nodes != "" {
		s.Notice("WARNING", pgerror.Newf(pgerrcode.Warning, "not all nodes know of the change yet").
			WithDetail("Until they learn of it, these nodes go by the old rights: %s.", nodes))
	}
	return nil
}
