// Package load is the command walle load. It appends the lines of files to a stream, each exactly once, even if the
// load or its node is interrupted or killed. Where it cannot tell whether a line is in the stream, it fails and does
// not guess.
//
// Lines are appended in batches. Each batch is a transaction, so it is in the stream as a whole or not at all:
//
//  1. The session stages the batch, and learns the term that its entries will have.
//  2. The mark, a file next to the first input, records the batch as pending.
//  3. The session commits the batch.
//
// If the answer to step 3 is lost, the next session finds the batch by its term: see package appender. A role that may
// not read terms compares the data instead. The next session also checks that the earlier batches are still there: a
// recovery after the loss of a majority can drop acknowledged entries.
//
// The mark stays when the load has ended, so that the same command appends no line twice. start.go decides whether a
// run continues an earlier load.
//
// Start with loader.run. reconcile.go has the reasoning of a new session. The type feed reads ahead of the loader,
// through input.go (files and compression), pipe.go and lines.go.
//
// A shared stream has no claim, and its terms prove nothing: shared.go says what takes their place. fill.go is the
// simpler load that skips existing keys.
//
// For a stream with columns, package table turns the files into rows, which then take the place of lines. prepare.go
// finds or creates the columns, and form.go has the statements for both kinds of stream.
//
// To test it: go test ./cmd/walle/load/...
package load
