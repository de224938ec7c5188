// Package login turns a new connection into a Client, which has authenticated as a role and has a connection slot. It
// owns everything before AuthenticationOk, and knows nothing of sessions or statements.
//
// A server makes one Authenticator from a Config. For each connection:
//
//	Authenticator.Accept   takes a connection slot, or a place in the overflow    slots.go
//	Pending.Login          start here                                             pending.go
//	                         upgrades to TLS                                      tls.go
//	                         reads the StartupMessage, or a Request to cancel     startup.go, request.go
//	                         verifies the client's certificate,                   proof.go
//	                         or its password, more slowly after wrong ones        scram.go, throttle.go
//	                         unless the login needs no proof                      rule.go
//	                         checks that the role may connect to the database     authorize.go, role_limit.go
//	Client                 goes to a session, or to package relay                 client.go
//	Review                 ends the session if the node had missed a change       review.go
//	Client.Close           gives the slot back
//
// Login tells a refused client why, and writes the refusal to the audit trail. http.go applies the same rules to
// clients of the HTTP port.
//
// To test it: go test ./pgfront/login
package login
