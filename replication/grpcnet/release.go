package grpcnet

import (
	"context"
	"fmt"
	"regexp"

	"google.golang.org/grpc/metadata"
)

// Versions are the cluster versions at which a program serves. Zero means that it does not say, like release 0.10.
type Versions struct{ Oldest, Newest uint64 }

// excludes reports whether two programs have no cluster version in common.
func (v Versions) excludes(other Versions) bool {
	return v.Newest != 0 && other.Newest != 0 && (v.Newest < other.Oldest || other.Newest < v.Oldest)
}

// tooOld matches what the releases up to 0.9 call themselves. Nothing else in their handshake tells them from 0.10.
var tooOld = regexp.MustCompile(`^(v0\.[0-9]\.|devel|unknown$|[0-9a-f]{12}\+?$)`)

// IsTooOld reports whether a node with this version of the program is refused.
func IsTooOld(version string) bool { return tooOld.MatchString(version) }

// checkRelease returns an error if the sender of b cannot work with this node.
func (n *Net) checkRelease(b *handshake) error {
	if !IsTooOld(b.version) && !n.cfg.Versions.excludes(b.supplement.versions) {
		return nil
	}
	return fmt.Errorf("node %q runs release %s, which cannot work with release %s of node %q: stop the older one, and start it with the newer release",
		b.name, b.version, n.cfg.Version, n.cfg.Self.Name)
}

// checkFarRelease is checkRelease for the node that has just accepted this node's handshake on a new connection, as
// older releases do too. md has the headers of its answer. A connection stays with one process, so nothing that is
// sent on it later can reach another release.
func (n *Net) checkFarRelease(ctx context.Context, conn *connection, md metadata.MD) error {
	b, err := readHandshake(md)
	if err != nil { // the releases up to 0.10 answer a call without a handshake
		h, err := greet(ctx, conn, Hello{Node: n.cfg.Self, Version: n.cfg.Version})
		if err != nil {
			return fmt.Errorf("ask for its release: %v", err) // not an *Error of the caller's own request
		}
		b = &handshake{name: h.Node.Name, version: h.Version}
	}
	return n.checkRelease(b)
}
