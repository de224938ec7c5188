package main

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/client"
)

// serve is one instance of the counter service on WALLE.
func serve(url, name string, partitions int) error {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return err
	}
	dial := config.DialFunc
	config.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		fmt.Println("dials 1")
		return dial(ctx, network, address)
	}
	ctx, c := context.Background(), client.NewFromConfig(config)
	defer c.Close()
	all, err := c.ReplicatePartitions(ctx, "counters", nil, client.Options{Name: name, Create: true})
	if err != nil {
		return err
	}
	var replicas []*client.Replica
	for i := range partitions {
		count := 0
		r, err := all.Add(fmt.Sprint("counter_", i), client.State{
			Apply: func(client.Position, []byte) (any, error) { count++; return count, nil },
		})
		if err != nil {
			return err
		}
		replicas = append(replicas, r)
		go func() {
			for reign, err := r.Lead(ctx); err == nil; reign, err = r.Lead(ctx) {
				fmt.Println("leads", i)
				<-reign.Done()
				fmt.Println("follows", i)
			}
		}()
	}
	for {
		var d time.Duration
		var size int
		if _, err := fmt.Scanln(&d, &size); err != nil {
			return all.Close()
		}
		fmt.Println("did", load(ctx, replicas, d, make([]byte, size)))
	}
}

// load keeps one command in flight in each partition that this instance leads.
func load(ctx context.Context, replicas []*client.Replica, d time.Duration, command []byte) int64 {
	var done atomic.Int64
	var callers sync.WaitGroup
	end := time.Now().Add(d)
	for _, r := range replicas {
		callers.Go(func() {
			for ; time.Now().Before(end); done.Add(1) {
				if _, err := r.Propose(ctx, command); err != nil {
					return
				}
			}
		})
	}
	callers.Wait()
	return done.Load()
}
