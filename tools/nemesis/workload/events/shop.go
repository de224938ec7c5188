package events

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/nemesis/campaign"
	"github.com/walle-log/walle/tools/rig"
)

// A Shop is a workload that tests consistent reads of several streams. It repeats three steps, each after the previous
// one was acknowledged: append order n, append payment n, and trim all but the last orders. A report is a transaction
// that reads both streams. The first and last entries that it finds reveal whether it shows a state that really
// existed.
type Shop struct {
	Shelves int // how many idle streams some reports read between the orders and the payments

	run                *campaign.Run
	selling, reporting *campaign.Progress
	careless           bool         // the planted fault: a report's transaction is only READ COMMITTED
	paid               atomic.Int64 // the last payment that was acknowledged
}

// keptOrders is how many orders a trim leaves.
const keptOrders = 3

func firstAfterTrim(payment int64) int64 { return max(1, payment-keptOrders+1) }

const neverExisted = "a state that has never existed"

// Prepare creates the streams.
func (s *Shop) Prepare(ctx context.Context, r *campaign.Run) (err error) {
	s.run, s.selling, s.reporting, s.careless = r, r.Track("shop"), r.Track("reports"), r.Plant(neverExisted)
	if r.CanRecover() {
		r.AddFaults(campaign.Fault{Name: "shop-recover", Lane: campaign.Operations, Strike: loseReceipts})
	}
	for _, name := range []string{"shop_orders", "shop_payments"} {
		err = cmp.Or(err, r.AddStream(ctx, campaign.Stream{Name: name, Replicas: 3, Local: "local_retention = '2s'", Recoverable: true},
			"CREATE STREAM IF NOT EXISTS "+name+" WITH (lease = '1s')"))
	}
	for i := 0; i < s.Shelves && err == nil; i++ {
		err = r.Operator(ctx).Anywhere("create a shelf", rig.Exec(fmt.Sprint("CREATE STREAM IF NOT EXISTS shop_shelf", i)))
	}
	return err
}

// Work runs the shop and two reporters, each on one node after the other.
func (s *Shop) Work(ctx context.Context) {
	var working sync.WaitGroup
	for i, role := range []rig.Step{s.sell, s.report, s.report} {
		working.Go(func() {
			for turn := i; s.run.Rest(ctx, 2); turn++ {
				members := s.run.Cluster.Members()
				limited, cancel := context.WithTimeout(ctx, patience)
				if err := members[turn%len(members)].Do(limited, role); err != nil && limited.Err() == nil {
					s.run.Refused("shop", err)
				}
				cancel()
			}
		})
	}
	working.Wait()
}

func (s *Shop) sell(ctx context.Context, conn *pgx.Conn) error {
	var order, payment int64
	err := cmp.Or(conn.QueryRow(ctx, "CLAIM STREAM shop_orders FORCE").Scan(nil, nil, nil, &order, nil, nil),
		conn.QueryRow(ctx, "CLAIM STREAM shop_payments FORCE").Scan(nil, nil, nil, &payment, nil, nil))
	for err == nil && (payment%8 > 0 || s.run.Rest(ctx, 1)) {
		sent := s.run.Now()
		if order == payment {
			var first int64
			_, err = conn.Exec(ctx, "TRIM STREAM shop_orders TO $1", firstAfterTrim(payment))
			err = cmp.Or(err, conn.QueryRow(ctx, "SELECT coalesce(min(entry_id), 1) FROM shop_orders").Scan(&first))
			// Replicas with gaps may trim only a part, so check the result and try again.
			if err != nil || first < firstAfterTrim(payment) {
				continue
			}
			order++
			_, err = conn.Exec(ctx, "INSERT INTO shop_orders (entry_id, data) VALUES ($1, 'o')", order)
			continue
		}
		payment++
		if _, err = conn.Exec(ctx, "INSERT INTO shop_payments (entry_id, data) VALUES ($1, 'p')", payment); err == nil {
			s.paid.Store(payment)
			s.selling.Succeeded(sent)
		}
	}
	return err
}

// sighting is what a report has found.
type sighting struct {
	orders  []int64
	payment int64 // the last payment that the report found; -1 if the report has not looked
}

func (v sighting) hasExisted() bool {
	if len(v.orders) == 0 {
		return v.payment <= 0
	}
	first, last := v.orders[0], v.orders[len(v.orders)-1]
	paid, unpaid := v.payment < 0 || v.payment == last, v.payment == last-1
	return int64(len(v.orders)) == last-first+1 &&
		((first == firstAfterTrim(last) && paid) || (first == firstAfterTrim(last-1) && (paid || unpaid)))
}

// lacks reports whether the sighting shows a state from before the given payment.
func (v sighting) lacks(payment int64) bool {
	return slices.Max(append([]int64{0}, v.orders...)) < payment || (v.payment >= 0 && v.payment < payment)
}

// A way is one form of transaction in which a report reads the streams.
type way struct {
	begin   string
	queries []string
	shelves bool // it reads the idle streams between its queries
}

const linearizable = "BEGIN; SET LOCAL read_consistency = 'linearizable'"

// ways lists the forms of transaction that must either show one consistent state or fail, even on a node without a
// majority.
func (s *Shop) ways() []way {
	const orders = "array(SELECT entry_id FROM shop_orders WHERE data = 'o' ORDER BY entry_id)"
	const payment = "(SELECT coalesce(max(entry_id), 0) FROM shop_payments)"
	const both, onlyOrders, onlyPayment = "SELECT " + orders + ", " + payment, "SELECT " + orders + ", -1", "SELECT NULL::bigint[], " + payment
	const paged = "SELECT array(SELECT entry_id FROM walle.read('shop_orders', NULL) WHERE data = 'o'), -1"
	ways := []way{{"BEGIN", []string{paged}, false}}
	for _, begin := range []string{"BEGIN", linearizable} {
		ways = append(ways, way{begin, []string{both}, false}, way{begin, []string{onlyOrders}, false})
	}
	for _, begin := range []string{"BEGIN ISOLATION LEVEL REPEATABLE READ", "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY"} {
		if s.careless {
			begin = "BEGIN"
		}
		ways = append(ways, way{begin, []string{both}, false},
			way{begin, []string{onlyOrders, onlyPayment}, true}, way{begin, []string{onlyPayment, onlyOrders}, false})
	}
	return ways
}

func (s *Shop) report(ctx context.Context, conn *pgx.Conn) error {
	ways := slices.Repeat(s.ways(), 7)
	for _, i := range rand.Perm(len(ways)) { // in random order, because a slow session would never reach the last ones
		way := ways[i]
		sent, paid := s.run.Now(), s.paid.Load()
		seen, err := s.look(ctx, conn, way)
		if rig.Code(err) == "40001" { // a report may fail like this because the shop trims, or because the clocks differ
			s.run.Refused("report", err)
			continue
		}
		if err != nil {
			return err
		}
		if seen.lacks(paid) {
			s.run.Fail("%v misses order %d or its payment: orders %v, and payments up to %d", way, paid, seen.orders, seen.payment)
		}
		if !seen.hasExisted() {
			s.run.Fail("%v shows %s: orders %v, and payments up to %d", way, neverExisted, seen.orders, seen.payment)
		}
		s.reporting.Succeeded(sent)
		s.run.Count("reports", 1)
	}
	return nil
}

func (s *Shop) look(ctx context.Context, conn *pgx.Conn, w way) (sighting, error) {
	seen := sighting{payment: -1}
	_, err := conn.Exec(ctx, w.begin)
	for i, query := range w.queries {
		for shelf := 0; i > 0 && w.shelves && shelf < s.Shelves && err == nil; shelf++ {
			_, err = conn.Exec(ctx, fmt.Sprint("TABLE shop_shelf", shelf))
		}
		var part sighting
		err = cmp.Or(err, conn.QueryRow(ctx, query).Scan(&part.orders, &part.payment))
		seen = sighting{append(seen.orders, part.orders...), max(seen.payment, part.payment)}
		s.run.Rest(ctx, 1)
	}
	return seen, cmp.Or(err, rig.Exec("COMMIT")(ctx, conn))
}

// Judge has every node make the reports once more.
func (s *Shop) Judge(ctx context.Context) error {
	return s.run.Operator(ctx).Everywhere("report on the shop", s.report)
}
