package client

import (
	"context"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"
)

const (
	// surveyEvery is how often a leader checks for changes that send no notification: a trim, a rename or a
	// recovery.
	surveyEvery = 5 * time.Second
	// surveyDoubts is how many leaderless partitions repeat their LISTEN after each survey. A node that is cut off
	// wrongly reports that there are no leaders. A new LISTEN fails on such a node, which moves the whole session
	// to another one.
	surveyDoubts = 2
	// surveySize limits the streams in one query, because the node asks the members of each stream.
	surveySize = 100
)

// surveyAll runs rounds of surveys. Each round covers all partitions that this instance leads, and a rotating
// share of the others.
func (ps *Partitions) surveyAll() {
	for round := 0; ps.ctx.Err() == nil; round++ {
		var due []*partition
		all := ps.list()
		for i, p := range all {
			if p.reign.Load() != nil || (i+round)%(1+len(all)/surveySize) == 0 {
				due = append(due, p)
			}
		}
		if len(due) == 0 {
			sleep(ps.ctx, lookEvery)
		}
		for some := range slices.Chunk(due, surveySize) {
			sleep(ps.ctx, surveyEvery*time.Duration(len(some))/time.Duration(len(due)))
			if err := survey(ps.ctx, ps.client, some); err != nil && !isTemporary(err) {
				ps.client.log().Warn("walle: cannot check the partitions' streams", "error", err)
			}
		}
	}
}

// survey compares partitions with what one node knows. It makes a partition repeat its LISTEN if the two disagree. A
// stream without a majority only delays the survey.
func survey(ctx context.Context, c *Client, partitions []*partition) error {
	unseen, names := make(map[string]*partition), []string{}
	for _, p := range partitions {
		if p.listening.Load() != nil && p.ctx.Err() == nil {
			unseen[string(p.stream)], names = p, append(names, string(p.stream))
		}
	}
	array, err := pgtype.NewMap().Encode(pgtype.TextArrayOID, pgtype.TextFormatCode, names, nil)
	if err != nil || len(names) == 0 {
		return err
	}
	var rows [][][]byte
	leave := c.queries.enter(ctx)
	err = c.borrow(ctx, func(conn *conn) (err error) {
		conn.watch(probeAfter, 4*patience)
		conn.sendPrepared(readLocally) // resolves the names locally; the node still asks the members for the bounds
		conn.sendPrepared(describeStreams+"ANY ($1::text[])", string(array))
		conn.wire.SendSync(&pgproto3.Sync{})
		_, rows, err = conn.rows()
		return err
	})
	leave()
	if err != nil {
		return err
	}
	vacant := make(map[*partition]bool) // a map, so that each survey picks different partitions
	for _, row := range rows[1:] {      // the first row is the result of readLocally
		p, d := unseen[string(row[0])], descriptionOf(row)
		if p == nil || d.recoveries != p.recoveries.Load() || (d.first != 0 && p.noteExtent(d.extent) != nil) {
			continue
		}
		delete(unseen, string(p.stream))
		if p.machine.lag() > 0 {
			signal(p.wake)
		}
		if since := time.Duration(p.vacantSince.Load()); since != 0 && now()-since > auditEvery {
			vacant[p] = true
		}
	}
	for p := range vacant {
		if len(unseen) < surveyDoubts {
			unseen[string(p.stream)] = p
		}
	}
	for _, p := range unseen {
		p.listenAgain()
	}
	return nil
}
