package relay

import (
	"bytes"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"
)

// The answers to CLAIM must be found however the bytes are cut, and data that looks like one must not count.
func TestClaimSpotter(t *testing.T) {
	tag := func(text string) *pgproto3.CommandComplete {
		return &pgproto3.CommandComplete{CommandTag: []byte(text)}
	}
	lookalike, _ := tag("CLAIM STREAM 1").Encode(nil)
	var sent []byte
	for _, m := range []pgproto3.Message{
		tag("SET"), &pgproto3.BindComplete{}, tag("CLAIM STREAM 1"), &pgproto3.CopyData{Data: []byte("CLAIM STREAM 1")},
		&pgproto3.DataRow{Values: [][]byte{lookalike}}, tag("RENEW STREAM 1"), tag("CLAIM CONSUMER 1"),
	} {
		sent, _ = m.Encode(sent)
	}
	for size := 1; size <= len(sent); size++ {
		var passed bytes.Buffer
		claims := 0
		spotter := claimSpotter{to: &passed, spotted: func() { claims++ }}
		for piece := range slices.Chunk(sent, size) {
			if _, err := spotter.Write(piece); err != nil {
				t.Fatal(err)
			}
		}
		if claims != 2 || !bytes.Equal(passed.Bytes(), sent) {
			t.Fatalf("pieces of %d bytes: %d claims in %q", size, claims, passed.Bytes())
		}
	}
}
