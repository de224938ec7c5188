// Command leader is a service of which only one instance works at a time, and each continues where the last one
// stopped. While `walle demo` runs, start these in two more terminals, then stop the leader with Ctrl-C or
// kill -9:
//
//	go run ./examples/leader -name anna
//	go run ./examples/leader -name ben
//
// To test it: go test ./sqltests -run TestLeader_Slow
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/walle-log/walle/client"
)

func main() {
	url := flag.String("url", "", "the nodes of the cluster (default: those of walle demo)")
	name := flag.String("name", "anna", "the name of this instance")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	c, err := client.New(*url)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close() // resigns, so that the next leader need not wait for the lease
	for {
		log.Printf("%s waits for its turn", *name)
		claim, err := c.Campaign(ctx, "jobs", client.Options{Name: *name, Service: "scheduler", Lease: 3 * time.Second, Create: true})
		if err != nil {
			log.Print(err)
			return
		}
		for err == nil { // an append succeeds only while this instance leads
			job := claim.Tail() + 1
			if _, err = claim.Append(ctx, fmt.Appendf(nil, "job %d by %s", job, *name)); err == nil {
				log.Printf("%s has done job %d in term %d", *name, job, claim.Term())
				time.Sleep(time.Second / 2)
			}
		}
		log.Printf("%s stops leading: %v", *name, err)
		claim.Resign(context.Background())
	}
}
