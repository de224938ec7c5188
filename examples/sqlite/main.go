// Command sqlite serves a replicated SQLite database over HTTP. A transaction's pages are appended to a WALLE
// stream before its commit returns, and each instance's file is only a cache. All instances answer queries, and
// one of them takes over the writes when the leader fails. While walle demo runs, start two or more:
//
//	go run -C examples/sqlite . -listen 127.0.0.1:8101
//	go run -C examples/sqlite . -listen 127.0.0.1:8102
//
// To test it: go test -C examples/sqlite .
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/walle-log/walle/client"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	url := flag.String("url", "", "connection string that lists the WALLE nodes (default: walle demo)")
	stream := flag.String("stream", "sqlite", "the stream that is the log")
	listen := flag.String("listen", "127.0.0.1:8101", "HTTP address; other instances redirect to it")
	dir := flag.String("dir", "", "directory of the local file (default: sqlite-data/PORT)")
	opts := client.Options{Create: true}
	flag.BoolVar(&opts.ReadOnly, "read-only", false, "never become the leader")
	flag.DurationVar(&opts.Lease, "lease", 2*time.Second, "how long a dead leader delays its successor")
	flag.Int64Var(&opts.SnapshotBytes, "snapshot-bytes", 64<<20, "snapshot and trim after this many bytes of writes")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	listener, err := net.Listen("tcp", *listen)
	if err != nil {
		return err
	}
	opts.Name = listener.Addr().String()
	cache, err := newCache(cmp.Or(*dir, fmt.Sprintf("sqlite-data/%d", listener.Addr().(*net.TCPAddr).Port)))
	if err != nil {
		return err
	}

	walle, err := client.New(*url)
	if err != nil {
		return err
	}
	defer walle.Close() // resigns, so that a successor need not wait for the lease
	replica, err := walle.Replicate(ctx, *stream, cache.state(), opts)
	if err != nil {
		return err
	}

	log.Printf("serving on http://%s", opts.Name)
	failed := make(chan error, 1)
	go func() { failed <- http.Serve(listener, newHandler(&database{cache, replica})) }()
	select {
	case <-ctx.Done():
		return nil
	case <-replica.Context().Done():
		return context.Cause(replica.Context())
	case err := <-failed:
		return err
	}
}
