package grpcnet

import (
	"google.golang.org/grpc"
)

const (
	serviceName = "walle.Node"
	methodLive  = "/" + serviceName + "/Live"
	methodBulk  = "/" + serviceName + "/Bulk"
	methodScan  = "/" + serviceName + "/Scan"
	methodCall  = "/" + serviceName + "/Call"
	methodPipe  = "/" + serviceName + "/Pipe"
	methodHello = "/" + serviceName + "/Hello"
)

// bothWays describes each of the methods to a client.
var bothWays = &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}

// service describes the methods of a Net to gRPC. Every method is a stream, even if only one
// message goes each way, so that the handshake is checked before a message is read.
func service() *grpc.ServiceDesc {
	method := func(name string, serve func(*Net, grpc.ServerStream) error) grpc.StreamDesc {
		return grpc.StreamDesc{
			StreamName: name, ClientStreams: true, ServerStreams: true,
			Handler: func(srv any, s grpc.ServerStream) error { return serve(srv.(*Net), s) },
		}
	}
	return &grpc.ServiceDesc{ServiceName: serviceName, HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{
		method("Live", (*Net).serveLive),
		method("Bulk", (*Net).serveBulk),
		method("Scan", (*Net).serveScan),
		method("Call", (*Net).serveCall),
		method("Pipe", (*Net).servePipe),
		method("Hello", (*Net).serveHello),
	}}
}

func (n *Net) serveLive(s grpc.ServerStream) error {
	p, met, err := n.admit(s.Context())
	if err != nil {
		return err
	}
	return p.live.serve(s, met)
}

func (n *Net) serveBulk(s grpc.ServerStream) error {
	p, met, err := n.admit(s.Context())
	if err != nil {
		return err
	}
	return p.bulk.serve(s, met)
}
