package remote

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
)

// answer is the reply of the node at one address.
type answer struct {
	addr   string
	number uint64 // the number that identifies the node's cluster
	nodes  []state.Node
	err    error
}

// askAll asks the nodes at some addresses, all at the same time.
func (cs *Clusters) askAll(ctx context.Context, addresses []string) []answer {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers := make([]answer, len(addresses))
	var asking sync.WaitGroup
	for i, addr := range addresses {
		asking.Go(func() {
			number, nodes, err := cs.cfg.Ask(ctx, addr)
			answers[i] = answer{addr, number, nodes, err}
			if err == nil {
				time.AfterFunc(lateTimeout, cancel)
			}
		})
	}
	asking.Wait()
	return answers
}

// ErrNoAnswer means that no node of a cluster answers. errors.Is finds it.
var ErrNoAnswer = errors.New("no node of the cluster answers")

// choose returns the first answer that comes from the cluster with the given number. Number 0 matches any cluster
// except this one.
func (cs *Clusters) choose(number uint64, answers []answer) (answer, error) {
	var why []string
	advice := ""
	for _, a := range answers {
		switch {
		case a.err != nil:
			why = append(why, fmt.Sprintf("%s: %v.", a.addr, a.err))
		case a.number == cs.cfg.Catalog.Number():
			why = append(why, fmt.Sprintf("%s is a node of this cluster.", a.addr))
		case number != 0 && a.number != number:
			why = append(why, fmt.Sprintf("%s is a node of another cluster now.", a.addr))
			advice = " If that is right, give the address again with ALTER CLUSTER."
		default:
			return a, nil
		}
	}
	return answer{}, &engine.Error{Op: "ask", Kind: engine.KindInvalid, Err: ErrNoAnswer, Detail: strings.Join(why, " ") + advice}
}

// identify returns the number of the cluster whose nodes are at some addresses.
func (cs *Clusters) identify(ctx context.Context, addresses []string) (uint64, error) {
	answers := cs.askAll(ctx, addresses)
	found, err := cs.choose(0, answers)
	for _, a := range answers {
		switch {
		case a.err != nil:
		case a.number == cs.cfg.Catalog.Number():
			return 0, state.Invalid(fmt.Sprintf("%s is a node of this cluster.", a.addr), "Give the addresses of another cluster. To name this one, use ALTER CLUSTER walle RENAME TO.")
		case a.number != found.number:
			return 0, state.Invalid(fmt.Sprintf("%s and %s are nodes of two clusters.", found.addr, a.addr), "Give each cluster a name of its own.")
		}
	}
	return found.number, err
}
