// This program is built from the source of the last release. It replicates the stream in its second argument, appends a
// command once it leads, takes a snapshot, prints its state, and ends. A third argument names a service with partitions.
// With CHECKPOINTS in its environment, it takes checkpoints whose references are its whole state.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/walle-log/walle/client"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, c, text := context.Background(), must(client.New(os.Args[1])), ""
	defer c.Close()
	machine := client.State{
		Apply: func(_ client.Position, command []byte) (any, error) { text += string(command); return text, nil },
		Snapshot: func() (func(io.Writer) error, error) {
			return func(w io.Writer) error { _, err := io.WriteString(w, text); return err }, nil
		},
		Restore: func(_ client.Position, r io.Reader) error {
			data, err := io.ReadAll(r)
			text = string(data)
			return err
		},
	}
	if os.Getenv("CHECKPOINTS") != "" {
		machine.Checkpoint = func(_ context.Context, at client.Position) (client.Position, []byte, error) {
			return at, []byte(text), nil
		}
		machine.Fetch = func(_ context.Context, at client.Position, reference []byte) (client.Position, error) {
			text = string(reference)
			return at, nil
		}
	}
	var r *client.Replica
	if opts := (client.Options{Name: "released"}); len(os.Args) > 3 {
		r = must(must(c.ReplicatePartitions(ctx, os.Args[3], nil, opts)).Add(os.Args[2], machine))
	} else {
		r = must(c.Replicate(ctx, os.Args[2], machine, opts))
	}
	must(r.Lead(ctx))
	state := must(r.Propose(ctx, []byte("R")))
	fmt.Print(must(state, r.Snapshot(ctx)))
}
