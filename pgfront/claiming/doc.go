// Package claiming keeps the claims of one session: how it asks for them, when a statement may use one, and how they
// end. Sessions of pgfront and those of the simulator, server/sim, both use it. So it knows nothing of SQL, of rights or
// of the connection.
//
// CLAIM takes these steps. The first two run inside catalog.Statements.Claim, which repeats them if the name comes to
// mean another stream:
//
//	Set.MakeWay   ends the session's earlier claim of the stream   end.go
//	Set.Ask       waits in line, and wins the stream               set.go, place.go
//	Set.Add       gives the claim to the session                   set.go
//
// Later statements get the claim from Set.Find. Beside the engine's claim, a Claim has three states (claim.go):
//
//	IsCounted  whether its program relies on the lease, so that only RELEASE may end it early
//	Verdict    what errors have told the client about it
//	Exit       how it has left its session
//
// To test it: go test ./pgfront ./server/sim
package claiming
