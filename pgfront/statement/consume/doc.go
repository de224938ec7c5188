// Package consume plans and runs the statements with which a program reads through a consumer: RECEIVE (receive.go),
// the statements about receipts (receipts.go), and ACK, CREATE and RESTART (consumer.go).
//
// It owns only the batch that a RECEIVE is returning. Positions and deliveries are in the packages consumer and dispatch, and the
// claim of a consumer's one reader is the session's.
//
// To test it: go test ./pgfront ./sqltests
package consume
