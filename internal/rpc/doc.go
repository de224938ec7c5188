// Package rpc defines the calls between nodes that are not part of the replication protocol, such as "what are the
// bounds of your replica?". On the wire, a call is the name of a method and the bytes of a request, and it returns the
// bytes of an answer or an error. Package replication/grpcnet carries those bytes; this package gives them types.
//
//	method.go   Method, which is declared once for both ends of a call; start here
//	mux.go      Mux, which passes an incoming call to the handler of its method
//	format.go   the formats of requests and answers
//
// The package that owns a subject declares its methods. A declaration has the name, the type of the request, the type
// of the answer, and the format of each:
//
//	type boundsRequest struct {
//		Stream replication.StreamID
//		After  replication.EntryID
//		WaitMS int64
//	}
//
//	var boundsCall = rpc.Declare[boundsRequest, Bounds]("engine/bounds", rpc.Fixed, rpc.Fixed)
//
// Both ends of the call use that variable, so the compiler refuses a request or a handler of the wrong type, and
// neither end sees any bytes:
//
//	boundsCall.Handle(mux, e.serveBounds)
//	bounds, err := boundsCall.Call(ctx, peers, member, boundsRequest{Stream: id, After: last})
//
// A Format is one function that both encodes and decodes, so the two directions cannot disagree. JSON suits most new
// methods, because a later release can add fields to it. A binary format that is more than a struct of numbers is a
// function that applies other formats to the fields, in their order on the wire:
//
//	func codeFileRequest(c *rpc.Coder, r *fileRequest) {
//		rpc.Word(c, &r.Offset)
//		rpc.Text(c, &r.Name)
//	}
//
// A cluster runs two releases during an upgrade. So a released method keeps its name and its bytes: the fields of a
// binary format keep their order, and those of JSON keep their names. The caller of a new method must expect an older
// node to refuse it with ErrUnsupported. The test in server/wire has recorded bytes for every method, and fails if a
// method has no record or no longer agrees with it.
//
// To test it: go test ./internal/rpc ./server/wire
package rpc
