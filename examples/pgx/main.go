// Command pgx is a leader that uses only the pgx driver. Each instance appends its own numbers, and skips or
// repeats none, whichever node or instance fails. docs/guide/leader.md explains the steps. While `walle demo`
// runs, start these:
//
//	go run ./examples/pgx -name anna
//	go run ./examples/pgx -name ben
//
// To test it: go test ./examples/pgx
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

const demo = "postgres://app@127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452/walle"

var (
	url   = flag.String("url", demo, "all nodes of the cluster")
	name  = flag.String("name", "anna", "the name of this instance")
	lease = flag.Duration("lease", 3*time.Second, "how long a standby waits for a leader that has failed")

	token, attempt = rand.Text(), 0 // these let the process claim again without waiting for its own lease
)

const lockTimeout, rowsAtOnce = 2 * time.Second, 20

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	config, err := pgx.ParseConfig(*url)
	if err != nil {
		log.Fatal(err)
	}
	config.ConnectTimeout = 2 * time.Second                                    // for each host
	config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite // skips a node that is cut off
	config.RuntimeParams["strict"], config.RuntimeParams["lock_timeout"] = "on", lockTimeout.String()
	config.RuntimeParams["walle_client.service"] = "counter" // only this service may claim or trim the stream
	for ctx.Err() == nil {                                   // after any error, start over on a new connection
		if err := lead(ctx, config); err != nil {
			log.Printf("%s does not lead: %v", *name, err)
			time.Sleep(time.Second / 10)
		}
	}
}

// lead waits for its turn, and appends until an error or the end of ctx.
func lead(ctx context.Context, config *pgx.ConnConfig) error {
	conn, err := pgx.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	tail, err := claim(ctx, conn)
	if err != nil {
		return err
	}
	// The log decides what has become of the rows that were in flight when the previous connection failed.
	var last int64
	restoring, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	const restore = "SELECT coalesce((SELECT n FROM numbers WHERE writer = $1 ORDER BY entry_id DESC LIMIT 1), 0)"
	if err := conn.QueryRow(restoring, restore, *name).Scan(&last); err != nil {
		return err
	}
	// A CLAIM that has waited may have no valid_ms left, so the first RENEW gets a whole lease.
	for until := time.Now().Add(*lease); ctx.Err() == nil; time.Sleep(*lease / 10) {
		if until, err = renew(conn, until); err != nil {
			return err
		}
		if err := appendRows(conn, until, tail, last); err != nil {
			return err
		}
		tail, last = tail+rowsAtOnce, last+rowsAtOnce
		log.Printf("%s has appended up to %d", *name, last)
	}
	releasing, cancel := context.WithTimeout(context.Background(), *lease)
	defer cancel()
	_, err = conn.Exec(releasing, "RELEASE STREAM numbers")
	return err
}

// claim returns the stream's last entry once this session is its writer.
func claim(ctx context.Context, conn *pgx.Conn) (tail int64, err error) {
	creating, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	const create = "CREATE STREAM IF NOT EXISTS numbers (writer text, n bigint) WITH (service = 'counter')"
	if _, err := conn.Exec(creating, create); err != nil {
		return 0, err
	}
	for {
		attempt++
		mode := [2]string{"WAIT", "NOWAIT"}[attempt%2] // only NOWAIT tells a node that is cut off from a stream that is held
		sql := "CLAIM STREAM numbers " + mode + " WITH (renew = 'client', writer = $1, lease = $2, token = $3, attempt = $4)"
		claiming, cancel := context.WithTimeout(ctx, lockTimeout+*lease)
		err := conn.QueryRow(claiming, sql, *name, fmt.Sprint(lease.Milliseconds(), "ms"), token, attempt).
			Scan(nil, nil, nil, &tail, nil, nil)
		cancel()
		if refused, ok := errors.AsType[*pgconn.PgError](err); !ok || refused.Code != "55P03" {
			return tail, err
		}
	}
}

// renew renews the lease, and returns the time until which this instance is sure to lead.
func renew(conn *pgx.Conn, deadline time.Time) (time.Time, error) {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	sent, validMs := time.Now(), int64(0)
	err := conn.QueryRow(ctx, "RENEW STREAM numbers").Scan(nil, nil, nil, nil, nil, &validMs)
	return sent.Add(time.Duration(validMs) * time.Millisecond), err
}

// appendRows sends the numbers that follow the parameter last, in a pipeline. Each row names its entry id, so no row
// can be appended after a row that has failed.
func appendRows(conn *pgx.Conn, deadline time.Time, tail, last int64) error {
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	pipeline := conn.PgConn().StartPipeline(ctx)
	for i := int64(1); i <= rowsAtOnce; i++ {
		row := [][]byte{fmt.Append(nil, tail+i), []byte(*name), fmt.Append(nil, last+i)}
		pipeline.SendQueryParams("INSERT INTO numbers (entry_id, writer, n) VALUES ($1, $2, $3)", row, nil, nil, nil)
		pipeline.SendPipelineSync() // each row is a transaction of its own
	}
	return cmp.Or(pipeline.Flush(), pipeline.Close()) // Close reads all answers
}
