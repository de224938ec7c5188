// This program is built from the source of the last release. It replicates the stream in its second argument, appends a
// command once it leads, takes a snapshot, prints its state, and ends.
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
	r := must(c.Replicate(ctx, os.Args[2], client.State{
		Apply: func(_ client.Position, command []byte) (any, error) { text += string(command); return text, nil },
		Snapshot: func() (func(io.Writer) error, error) {
			return func(w io.Writer) error { _, err := io.WriteString(w, text); return err }, nil
		},
		Restore: func(_ client.Position, r io.Reader) error {
			data, err := io.ReadAll(r)
			text = string(data)
			return err
		},
	}, client.Options{Name: "released"}))
	must(r.Lead(ctx))
	state := must(r.Propose(ctx, []byte("R")))
	fmt.Print(must(state, r.Snapshot(ctx)))
}
