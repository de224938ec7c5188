package main

import (
	"context"
	"fmt"
	"strings"
)

// enqueue fills a stream, and creates a durable pull consumer of the same name, which has the stream's replicas.
func (n *nats) enqueue(ctx context.Context, log string, entries int) error {
	leader, err := n.create(ctx, log)
	if err != nil {
		return err
	}
	l, err := dialNATS(ctx, leader)
	if err != nil {
		return err
	}
	const inFlight = 2000
	for data := newNoise(); entries > 0; entries -= inFlight {
		var out []byte
		for range min(entries, inFlight) {
			out = l.appendRequest(out, log, data.appendTo(nil, copyBytes))
		}
		if err := l.exchange(out, min(entries, inFlight), func(string) {}); err != nil {
			return err
		}
	}
	const config = `{"stream_name": %[1]q, "config": {"durable_name": %[1]q, "ack_policy": "explicit", "max_deliver": 5}}`
	n.dispatcher, err = n.define(ctx, "CONSUMER.DURABLE.CREATE."+log+"."+log, fmt.Sprintf(config, log))
	return err
}

// worker sends the acknowledgements of a batch at once, and then waits for their confirmations.
func (n *nats) worker(ctx context.Context, log string, _ jobs) (worker, error) {
	l, err := dialNATS(ctx, n.dispatcher)
	pull := l.appendRequest(nil, "$JS.API.CONSUMER.MSG.NEXT."+log+"."+log, fmt.Appendf(nil, `{"batch": %d}`, batchSize))
	return func() (int, error) {
		var acks []byte
		err := l.exchange(pull, batchSize, func(head string) { // MSG subject sid reply-to size
			acks = l.appendRequest(acks, strings.Fields(head)[3], []byte("+ACK"))
		})
		if err != nil {
			return 0, err
		}
		return batchSize, l.exchange(acks, batchSize, func(string) {})
	}, err
}

// exchange sends requests, and passes the first line of each of their replies to the function visit.
func (l natsLink) exchange(requests []byte, replies int, visit func(head string)) error {
	if _, err := l.Write(requests); err != nil {
		return err
	}
	for range replies {
		head, _, err := l.reply()
		if err != nil {
			return err
		}
		visit(head)
	}
	return nil
}
