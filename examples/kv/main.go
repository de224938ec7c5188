// Command kv is a replicated key-value service. It keeps its data in Pebble with Pebble's own write-ahead log
// turned off: a WALLE stream is the log, and also elects the leader. The leader answers reads from its own disk,
// under its lease. While walle demo runs, start two or more instances:
//
//	go run ./examples/kv -listen 127.0.0.1:8001
//	go run ./examples/kv -listen 127.0.0.1:8002
//
// To test it: go test ./examples/kv
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/walle-log/walle/client"
)

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() (err error) {
	url := flag.String("url", "", "connection string that lists the WALLE nodes (default: walle demo)")
	stream := flag.String("stream", "kv", "the stream that is the log")
	listen := flag.String("listen", "127.0.0.1:8001", "HTTP address; other instances redirect to it")
	dir := flag.String("dir", "", "Pebble's directory (default: kv-data/PORT)")
	count := flag.Uint("partitions", 0, "split the keys among this many streams, each with its own leader")
	peerList := flag.String("peers", "", "all instances' addresses, with commas: keep each partition on two of them")
	opts := client.Options{Create: true}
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
	peers := strings.Split(*peerList, ",")
	if *peerList != "" && (*count == 0 || len(peers) < 2 || !slices.Contains(peers, opts.Name)) {
		return fmt.Errorf("-peers needs -partitions, and must list %s and at least one other instance", opts.Name)
	}
	if len(slices.Compact(slices.Sorted(slices.Values(peers)))) < len(peers) {
		return errors.New("-peers lists an instance twice, which could leave a partition with one copy")
	}
	port := strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)

	store, err := openStore(cmp.Or(*dir, filepath.Join("kv-data", port)))
	if err != nil {
		return err
	}
	// The store is never closed, since requests may still be reading it. The flush only shortens the next replay.
	defer func() { err = errors.Join(err, store.db.Flush()) }()

	walle, err := client.New(*url)
	if err != nil {
		return err
	}
	defer walle.Close() // resigns, so that a successor need not wait for the lease
	stores := split(store, *stream, *count)
	replicate := func(name string, state client.State) (*client.Replica, error) {
		return walle.Replicate(ctx, name, state, opts)
	}
	if *count > 0 {
		all, err := walle.ReplicatePartitions(ctx, *stream, nil, opts)
		if err != nil {
			return err
		}
		defer all.Close() // hands the partitions over, while requests are still served
		replicate = all.Add
	}

	running, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	var partitions []*partition
	for i, s := range stores {
		p := &partition{store: s}
		partitions = append(partitions, p)
		if *peerList != "" && !p.chooseHomes(i, opts.Name, peers) {
			continue
		}
		state, err := s.state()
		if err != nil {
			return err
		}
		if *peerList != "" {
			state.Checkpoint, state.Fetch, state.Sync = p.checkpoint, p.fetch, s.db.Flush
		}
		if p.replica, err = replicate(s.stream, state); err != nil {
			return err
		}
		context.AfterFunc(p.replica.Context(), func() { fail(context.Cause(p.replica.Context())) })
	}

	log.Printf("serving on http://%s", opts.Name)
	go func() { fail(http.Serve(listener, newHandler(partitions))) }()
	select {
	case <-ctx.Done():
		return nil
	case <-running.Done():
		return context.Cause(running)
	}
}

// split returns the stores of the partitions. Their names include the count, since that decides where a key belongs.
func split(whole *store, stream string, count uint) (stores []*store) {
	if count == 0 {
		return []*store{{whole.db, whole.dir, stream, ""}}
	}
	for i := range count {
		part := fmt.Sprintf("_%d_of_%d", i+1, count)
		stores = append(stores, &store{whole.db, whole.dir, stream + part, part + "_"})
	}
	return stores
}
