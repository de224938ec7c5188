// Package claim plans and runs CLAIM, RENEW and RELEASE, of streams and of consumers, and SETTLE STREAM. It owns their options,
// their rows, and the wait for a stream. A claim that has been won belongs to the session: see session.Claim, and package
// claiming for its rules.
//
// Start at claim.go. wait.go tells a client what its claim waits for.
//
// To test it: go test ./pgfront/statement/claim ./pgfront ./sqltests
package claim
