package status

import (
	"context"
	"testing"
	"time"

	"github.com/walle-log/walle/replication"
	"github.com/walle-log/walle/replication/node"
)

type steppedClock struct {
	node.Clock
	now replication.Time
}

func (c *steppedClock) Now() replication.Time { return c.now }

// A RENAME or DROP must not conclude that a stream has no writer while a lease passes from one majority to another.
func TestHoldersOfShiftingLease(t *testing.T) {
	expired := replication.Status{Promised: 1, Last: 1, Claim: replication.ClaimID{Node: 9, Nonce: 1}, Lease: time.Second}
	granted := expired
	granted.Remaining = time.Second
	deleted := replication.Refused{Reason: replication.RefusedUnknown}
	type round [3]replication.Message // nil is no answer
	for _, test := range []struct {
		name     string
		takes    time.Duration
		rounds   []round // the last one repeats
		dropped  bool
		noWriter bool
	}{
		{"a quick round", time.Millisecond, []round{{expired, expired}, {}}, false, true},
		{"slow rounds that agree", 300 * time.Millisecond, []round{{expired, expired}}, false, true},
		{"a grant after the first answer", 300 * time.Millisecond, []round{{expired, expired}, {granted, expired}}, false, false},
		{"another majority", 300 * time.Millisecond, []round{{expired, expired}, {nil, expired, expired}, {}}, false, false},
		{"a member that has no replica yet", time.Millisecond, []round{{expired, deleted}}, false, true},
		{"a grant that was deleted", time.Millisecond, []round{{expired, deleted}}, true, false},
		{"a majority that was deleted", time.Millisecond, []round{{granted, deleted, deleted}}, true, true},
		{"no grant on the other members", time.Millisecond, []round{{expired, deleted, expired}}, true, true},
	} {
		clock, asked := new(steppedClock), 0
		in := New(Config{
			Clock:  clock,
			Newest: func(_ replication.StreamID, c replication.Configuration) replication.Configuration { return c },
			Ask: func(context.Context, replication.StreamID, replication.Configuration, replication.Message, bool) node.Answers {
				answers := node.Answers{}
				for i, m := range test.rounds[min(asked, len(test.rounds)-1)] {
					if m != nil {
						answers[replication.NodeID(i+1)] = replication.Envelope{Msg: m}
					}
				}
				asked++
				clock.now = clock.now.Add(test.takes)
				return answers
			},
		})
		config := replication.Configuration{Number: 1, Members: []replication.NodeID{1, 2, 3}}
		holders, known := in.Holders(t.Context(), 2, config, HolderSearch{Dropped: test.dropped})
		if noWriter := known && len(holders) == 0; noWriter != test.noWriter {
			t.Errorf("%s: holders %v, known %v", test.name, holders, known)
		}
	}
}

// Members that have promised a newer claim no longer name the writer whose lease they have granted.
func TestHoldersBehindNewerClaim(t *testing.T) {
	expired := replication.Status{Promised: 1, Last: 1, Claim: replication.ClaimID{Node: 9, Nonce: 1}, Lease: time.Second}
	granted := expired
	granted.Remaining = time.Second
	promised := granted
	promised.Promised, promised.Claim.Node = 2, 8
	config := replication.Configuration{Number: 1, Members: []replication.NodeID{1, 2, 3}}
	for _, test := range []struct {
		name  string
		third replication.Status
		known bool
	}{
		{"names the writer", granted, true},
		{"has fenced the writer", promised, true},
		{"would obey the writer again", expired, false},
	} {
		answers := node.Answers{1: {Msg: promised}, 2: {Msg: promised}, 3: {Msg: test.third}}
		if holders, known := (HolderSearch{}).holdersIn(config, answers); known != test.known {
			t.Errorf("the third member %s: holders %v, known %v", test.name, holders, known)
		}
		for _, deleted := range []replication.NodeID{1, 2} {
			answers[deleted] = replication.Envelope{Msg: replication.Refused{Reason: replication.RefusedUnknown}}
			if _, known := (HolderSearch{Dropped: true}).holdersIn(config, answers); known != (deleted == 2) {
				t.Errorf("the third member %s, and %d replicas are deleted: known %v", test.name, deleted, known)
			}
		}
	}
}
