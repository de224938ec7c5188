// Package insert plans and runs INSERT. It covers everything between the statement's values and the bytes of a row:
// columns, defaults, counters, checks, ON CONFLICT and RETURNING. It appends nothing. The rows go to the
// transaction's session.Group, and the session commits them.
//
//	plan.go                            Plan, and one run of it; usual.go is the short way for a prepared append
//	columns.go, generated.go           make a row of the given values; COPY uses them too
//	counter_calls.go                   the order of draws that currval() and lastval() can observe
//	counters_ahead.go                  one draw for several INSERTs
//	conflict.go, retry.go              ON CONFLICT, and rows whose entry_id exists
//	version.go, published.go           the versions that rows must get
//	repetition.go                      refuses rows whose retry could not be recognized
//	result.go                          the tag and RETURNING
//	shared.go                          what differs for a shared stream
//
// To test it: go test ./pgfront ./sqltests
package insert
