package events

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// receiptLoss is a recovery that loses acknowledged entries of the stream shop_receipts, and gives their ids to new
// entries. Each entry names its era, which is "kept", "lost" or "new":
//
//  1. All three members get the kept receipts.
//  2. The survivor is down, and misses the lost receipts. On other nodes, cursors and tails begin to read them.
//  3. The writer's node freezes, and the third member crashes. The survivor continues the stream with the new receipts.
//  4. The frozen node returns without a restart.
//
// From then on, default reads on all nodes must show the new history, and no open cursor may mix lost and new receipts.
type receiptLoss struct {
	*campaign.Scene
	survivor, frozen, crashed *rig.Node
}

// receiptsPerEra is large enough to fill several pages, so that a cursor has to read the stream again for more.
const receiptsPerEra = 200

const receiptEras = "SELECT string_agg(DISTINCT era, ',' ORDER BY era) FROM shop_receipts"

func appendReceipts(era string, n int) rig.Step {
	return rig.Exec("CLAIM STREAM shop_receipts",
		fmt.Sprintf("INSERT INTO shop_receipts SELECT '%s', repeat('x', 4000) FROM generate_series(1, %d)", era, n))
}

func loseReceipts(s *campaign.Scene) (campaign.Strike, error) {
	if !s.Alone {
		return campaign.NotInStorms, nil
	}
	// The nodes are ordered so that the catalog keeps its majority if the first two fail together.
	var names []string
	if err := s.Operator.Anywhere("list the nodes",
		rig.Scan("SELECT array_agg(name ORDER BY keeps_catalog, name) FROM walle.nodes WHERE state = 'active'", &names)); err != nil {
		return campaign.Strike{}, err
	}
	node := func(i int) *rig.Node {
		return s.Cluster.Nodes[slices.IndexFunc(s.Cluster.Nodes, func(n *rig.Node) bool { return n.Name == names[i] })]
	}
	i := s.Rand.IntN(2)
	l := receiptLoss{Scene: s, frozen: node(i), crashed: node(1 - i), survivor: node(2)}
	what := fmt.Sprintf("the receipts on %s and %s were to be lost, and recovered from %s", l.frozen, l.crashed, l.survivor)
	return campaign.Strike{What: what}, errors.Join(l.run(), s.Operator.Execute("DROP STREAM IF EXISTS shop_receipts"))
}

func (l receiptLoss) run() error {
	ctx, cancel := context.WithTimeout(l.Operator.Context, l.Patience)
	defer cancel()
	create := fmt.Sprintf("CREATE STREAM shop_receipts (era text, body text) WITH (lease = '1s', members = '{%s,%s,%s}')",
		l.survivor, l.frozen, l.crashed)
	if err := errors.Join(
		l.Operator.At(l.frozen, "keep receipts", rig.Exec("DROP STREAM IF EXISTS shop_receipts", create), appendReceipts("kept", receiptsPerEra)),
		l.Operator.At(l.survivor, "copy receipts", rig.Exec("SET read_consistency = 'local'"),
			rig.Holds(fmt.Sprint("SELECT count(*) = ", receiptsPerEra, " FROM shop_receipts"))),
	); err != nil {
		return err
	}
	up := sync.OnceFunc(l.survivor.Kill())
	defer up()
	sessions := map[*rig.Node]*pgx.Conn{}
	for _, n := range slices.DeleteFunc(l.Cluster.Members(), func(n *rig.Node) bool { return n == l.survivor || n == l.crashed }) {
		conn, err := l.Site.Connect(ctx, n.URL(), map[string]string{"fetch_timeout": "10s"})
		if err != nil {
			return err
		}
		defer rig.HangUp(conn)
		sessions[n] = conn
	}
	err := appendReceipts("lost", receiptsPerEra)(ctx, sessions[l.frozen]) // this session keeps its claim
	for _, conn := range sessions {
		err = errors.Join(err, openReceipts(ctx, conn))
	}
	if err != nil {
		return err
	}
	if err := l.frozen.Do(ctx, l.catalogSurvives()); err != nil {
		l.Say("no receipts are lost, because a repair may have moved the catalog meanwhile: %v", err)
		return nil
	}
	thaw := l.frozen.Freeze()
	defer l.crashed.Kill()()
	up()
	err = errors.Join(l.Operator.At(l.survivor, "recover receipts", rig.Exec("ALTER STREAM shop_receipts RECOVER FROM "+l.survivor.Name)),
		l.Operator.At(l.survivor, "append receipts", appendReceipts("new", 2*receiptsPerEra)))
	thaw()
	if err != nil {
		return err
	}
	var checking sync.WaitGroup
	for n, conn := range sessions {
		checking.Go(func() { l.checkNewReads(n) })
		checking.Go(func() { l.checkOpenReads(ctx, n, conn) })
	}
	checking.Wait()
	l.Count("recoveries with lost receipts", 1)
	return nil
}

func (l receiptLoss) catalogSurvives() rig.Step {
	return rig.Holds(fmt.Sprintf("SELECT 2 * count(*) FILTER (WHERE name IN ('%s', '%s')) < count(*) FROM walle.nodes WHERE keeps_catalog",
		l.frozen, l.crashed))
}

// openReceipts leaves a cursor and a tail open, each positioned just after the first receipt that will be lost.
var openReceipts = rig.Exec("BEGIN",
	"DECLARE scan CURSOR FOR SELECT era FROM shop_receipts", fmt.Sprint("MOVE ", receiptsPerEra+1, " IN scan"),
	"DECLARE follower CURSOR FOR SELECT era FROM tail('shop_receipts', 1)", fmt.Sprint("MOVE ", receiptsPerEra+1, " IN follower"),
	"SAVEPOINT opened")

func (l receiptLoss) checkNewReads(n *rig.Node) {
	var eras string
	err := l.Operator.At(n, "read receipts", rig.Scan(receiptEras, &eras))
	if eras != "kept,new" && l.Operator.Context.Err() == nil {
		l.Fail("after a recovery, a default read on %s finds the eras %q: %v", n, eras, err)
	}
}

func (l receiptLoss) checkOpenReads(ctx context.Context, n *rig.Node, conn *pgx.Conn) {
	for _, cursor := range []string{"scan", "follower"} {
		eras, err := rig.Texts(ctx, conn, fmt.Sprint("FETCH ", 2*receiptsPerEra, " FROM ", cursor))
		if err != nil {
			l.Refused("receipts", err)
			_, _ = conn.Exec(ctx, "ROLLBACK TO opened") // if the session has ended, the next FETCH fails too
		} else if slices.Contains(eras, "new") || (cursor == "scan" && len(eras) != receiptsPerEra-1) {
			l.Fail("the %s on %s shows %s: a lost receipt, and then %d of the eras %v", cursor, n, neverExisted, len(eras), slices.Compact(eras))
		}
	}
}
