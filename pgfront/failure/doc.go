// Package failure turns internal errors into the errors that clients see. It owns the table that gives each kind of
// the engine's errors its SQLSTATE, message, detail and hint, and the errors that say what has become of an append or
// why a session ends. It knows no session.
//
// Start at Explainer.Explain. An error that concerns only one statement is made where that statement is.
//
// To test it: go test ./pgfront/failure ./pgfront ./sqltests
package failure
