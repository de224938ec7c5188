package client

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

// Leader is the writer of a stream. The zero Leader means that there is none.
type Leader struct {
	Term int64  `json:"term"`   // rises with each new leader, and when a claim moves to another node
	Name string `json:"writer"` // Options.Name
	Node string `json:"node"`   // the node to which the leader is connected
}

// Observe yields the present leader of a stream, then each change. Changes in quick succession may be merged. The result
// is a hint, good for routing requests: only [Claim.Valid] tells a program that it leads.
//
// The sequence ends with an error: the cause of ctx, or one from the cluster.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		last := Leader{Term: -1}
		err := c.ask(ctx, stream(name), func(conn *conn) error {
			worked := false
			err := stream(name).listen(conn, func(l Leader) bool {
				changed := l != last
				last, worked = l, true
				return !changed || yield(l, nil)
			})
			return interruptedIf(worked, err)
		})
		if err != errBreak {
			yield(Leader{}, err)
		}
	}
}

// listen calls report for each writer of the stream, until report returns false. It also runs a query
// periodically, which fails if the stream was dropped or the node is cut off from its peers.
func (s stream) listen(conn *conn, report func(Leader) bool) error {
	if _, err := s.identify(conn); err != nil {
		return err
	}
	check, err := (&pgproto3.Query{String: "SELECT max(entry_id) FROM " + s.sql()}).Encode(nil)
	if err != nil {
		return err
	}
	timer := time.AfterFunc(auditEvery, func() { _, _ = conn.Write(check) }) // if that fails, so does receive
	defer timer.Stop()
	conn.watch(auditEvery+probeAfter, auditEvery+patience)
	conn.send("LISTEN " + (writerChannel + s).sql())
	for err = conn.flush(); err == nil; {
		var msg pgproto3.BackendMessage
		msg, err = conn.receive()
		switch msg := msg.(type) {
		case *pgproto3.ReadyForQuery:
			timer.Reset(auditEvery)
		case *pgproto3.NotificationResponse:
			l, err := s.leaderOf(msg)
			if err != nil {
				return err
			}
			if !report(l) {
				return errBreak
			}
		}
	}
	return err
}

// writerChannel is the prefix of the notification channel that announces a stream's writer. The stream's name
// follows it.
const writerChannel = "writer:"

func (s stream) leaderOf(msg *pgproto3.NotificationResponse) (l Leader, _ error) {
	if json.Unmarshal([]byte(msg.Payload), &l) != nil {
		return l, fmt.Errorf("cannot observe stream %q, because a stream is named %q", string(s), msg.Channel)
	}
	return l, nil
}
