package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig/network"
)

// megabit is 1 Mbit/s in bytes a second.
const megabit = 125_000

func betweenNodes(from, to int) bool { return from != 0 && to != 0 }

// throttle limits the bandwidth between one node and the others, or between all nodes.
func throttle(s *scene) (strike, error) {
	mbits := 5 + s.rand.IntN(36)
	r := &network.Rule{Link: betweenNodes, Rate: mbits * megabit}
	if s.rand.IntN(2) == 0 {
		return s.impose(r, s.shuffled(), "%d Mbit/s between all nodes", mbits)
	}
	n := s.someNode()
	r.Link = network.Between(map[int]bool{n.number: true})
	return s.impose(r, []int{n.number}, "%d Mbit/s between %s and other nodes", mbits, n.name)
}

// throttleThroughout applies the flag -mbits until lift is called.
func (r *run) throttleThroughout() (lift func(), err error) {
	switch {
	case r.cfg.mbits == 0:
		return func() {}, nil
	case r.cluster.network == nil:
		return nil, errors.New("-mbits needs a network of namespaces, and so root")
	}
	return r.cluster.network.Impose(&network.Rule{Link: betweenNodes, Rate: r.cfg.mbits * megabit}), nil
}

// The stream "large" gets groups that need seconds on a throttled link, which is longer than its lease and the
// append_timeout of its programs. On average they take a fifth of a link of 10 Mbit/s.
const (
	largeGroup    = 6 << 20 // bytes, at most
	largeRate     = 2 * megabit
	largePatience = 20 * time.Second
)

// patience is how long the stream's programs wait for an answer.
func (s *stream) patience() time.Duration {
	if s.large {
		return largePatience
	}
	return patience
}

// appendLarge appends a large group of few or many entries, once the previous one has had its time. Until then it keeps
// the stream short.
func (p *program) appendLarge(ctx context.Context, conn *pgx.Conn) error {
	if p.run.now() < time.Duration(p.stream.nextLarge.Load()) {
		_ = pause(ctx, lease/8)
		if err := p.append(ctx, conn, 1, p.statement); err != nil {
			return err
		}
		return p.trim(ctx, conn)
	}
	size, group := p.rand.IntN(largeGroup), make([][]byte, 1<<p.rand.IntN(8))
	p.stream.nextLarge.Store(int64(p.run.now() + time.Duration(size)*time.Second/largeRate))
	for i := range group {
		p.named++
		group[i] = sizedPayload(fmt.Sprintf("%s/%d", p.who, p.named), size/len(group), p.rand)
	}
	began := p.run.now()
	err := p.try(ctx, conn, doubt{group, p.cursor.tail + 1}, p.statement)
	if err == nil {
		p.run.say("a group of %d kB is acknowledged after %v", size/1000, (p.run.now() - began).Round(time.Millisecond))
	}
	return err
}
