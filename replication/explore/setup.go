package explore

import (
	"slices"

	"github.com/walle-log/walle/replication"
)

// setup returns the world in which a search begins: the initial world, after everything in Scope.Before has happened.
// It calls the function tell before each action.
func (x *explorer) setup(tell func(world, action)) (world, *Failure) {
	s := &player{explorer: x, w: x.first(), tell: tell}
	for i, r := range x.scope.Before {
		s.do(action{kind: actBegin, target: i})
		s.settle(i, r.Served)
		if c := s.claimOf(s.w, i); s.failure == nil && c.phase != replication.Serving {
			s.failure = failed(CheckSetup, "claim %d is %v", i+1, c.phase)
		}
		for _, reached := range r.Reach {
			s.do(action{kind: actPropose, target: i})
			s.settle(i, reached)
		}
		if x.scope.Claims[i].Release && i+1 < len(x.scope.Before) {
			s.do(action{kind: actRelease, target: i})
			s.settle(i, r.Served)
		}
	}
	return s.w, s.failure
}

// player performs actions one after the other.
type player struct {
	*explorer
	w       world
	tell    func(world, action)
	failure *Failure
}

func (s *player) do(a action) {
	if s.failure != nil {
		return
	}
	if s.tell != nil {
		s.tell(s.w, a)
	}
	next := slices.Clone(s.w)
	s.failure = s.after(s.w, &next, a)
	s.w = next
}

// settle delivers the messages between claim c and some replicas, each once, and syncs what the
// replicas write.
func (s *player) settle(c int, replicas []int) {
	delivered := map[uint32]bool{}
	for s.failure == nil {
		actions := s.actions(s.w, nil)
		i := slices.IndexFunc(actions, func(a action) bool {
			switch {
			case a.kind == actSync:
				return slices.Contains(replicas, a.target+1)
			case a.kind != actDeliver || a.lag || delivered[a.arg]:
				return false
			}
			p := s.messages.get(a.arg)
			replica := p.To
			if p.node < 0 {
				replica = p.From
			}
			return p.Claim.Nonce == nonceOf(c) && slices.Contains(replicas, int(replica))
		})
		if i < 0 {
			return
		}
		if actions[i].kind == actDeliver {
			delivered[actions[i].arg] = true
		}
		s.do(actions[i])
	}
}
