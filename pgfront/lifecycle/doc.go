// Package lifecycle has the part of a session that other goroutines touch. It owns the context of the running
// statement, the decision that the session has to end, and what walle.sessions shows of the session.
//
// The session's goroutine says what it is doing, with Begin, Resume, End, Rest, Wake and Await. Any goroutine may call Interrupt,
// Leave, Stop, Expel and Seen.
//
// To test it: go test ./pgfront/lifecycle ./pgfront
package lifecycle
