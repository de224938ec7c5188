// Command pgxpool inserts into a table through a pool that leaves a node which is cut off from the others.
// docs/guide/drivers.md explains why a pool needs help with that. While `walle demo` runs:
//
//	go run ./examples/pgxpool
//
// To test it: go test ./examples/pgxpool
package main

import (
	"context"
	"flag"
	"log"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

const demo = "postgres://app@127.0.0.1:7432,127.0.0.1:7442,127.0.0.1:7452/walle"

func main() {
	url := flag.String("url", demo, "all nodes of the cluster")
	flag.Parse()
	config, err := pgxpool.ParseConfig(*url)
	if err != nil {
		log.Fatal(err)
	}
	pool, err := openPool(config)
	if err != nil {
		log.Fatal(err)
	}
	if err := exec(pool, "CREATE TABLE IF NOT EXISTS visits (at timestamptz DEFAULT now())"); err != nil {
		log.Fatal(err)
	}
	for range time.Tick(time.Second) {
		if err := exec(pool, "INSERT INTO visits DEFAULT VALUES"); err != nil {
			log.Print(err) // after 08007 the row may be stored, so repeat only an INSERT that has a unique key
		} else {
			log.Print("saved a visit")
		}
	}
}

// openPool returns a pool that replaces all its connections when one of them finds no majority.
func openPool(config *pgxpool.Config) (pool *pgxpool.Pool, err error) {
	config.PingTimeout = time.Second
	conn := config.ConnConfig
	conn.ConnectTimeout = 2 * time.Second                                    // for each host
	conn.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite // skips a node that is cut off
	conn.RuntimeParams["append_timeout"] = "5s"
	staysOpen := conn.OnPgError
	conn.OnPgError = func(c *pgconn.PgConn, e *pgconn.PgError) bool {
		if e.Severity == "ERROR" && (e.Code == "57P03" || e.Code == "08007") {
			pool.Reset()
		}
		return staysOpen(c, e)
	}
	return pgxpool.NewWithConfig(context.Background(), config)
}

// exec runs a statement with a deadline, in case the node is frozen. The deadline is longer than append_timeout, so
// that the pool sees the node's error.
func exec(pool *pgxpool.Pool, sql string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err := pool.Exec(ctx, sql)
	return err
}
