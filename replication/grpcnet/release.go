package grpcnet

import (
	"fmt"
	"regexp"

	"google.golang.org/grpc/metadata"
)

// Versions is the range of cluster versions that a program supports. Releases before 0.11 do not send it, so it is
// zero for them.
type Versions struct{ Oldest, Newest uint64 }

// excludes reports whether two programs have no cluster version in common.
func (v Versions) excludes(other Versions) bool {
	return v.Newest != 0 && other.Newest != 0 && (v.Newest < other.Oldest || other.Newest < v.Oldest)
}

// tooOld matches the version strings of the releases before 0.11.
var tooOld = regexp.MustCompile(`^(v0\.([0-9]|10)\.|devel|unknown$|[0-9a-f]{12}\+?$)`)

// IsTooOld reports whether a node with this version of the program is refused.
func IsTooOld(version string) bool { return tooOld.MatchString(version) }

// checkRelease returns an error if the sender of b cannot work with this node.
func (n *Net) checkRelease(b *handshake) error {
	if !IsTooOld(b.version) && !n.cfg.Versions.excludes(b.supplement.versions) {
		return nil
	}
	return n.errUnfit(b.name, b.version)
}

// checkFarRelease is like checkRelease, but for a peer that has just accepted this node's handshake on a new
// connection. The check is needed because older releases accept the handshake too. md has the headers of the peer's
// answer. A connection stays with one process, so nothing that is sent on it later can reach another release.
func (n *Net) checkFarRelease(name string, md metadata.MD) error {
	b, err := readHandshake(md)
	if err != nil { // only releases that are too old answer without a handshake
		return n.errUnfit(name, "0.10 or earlier")
	}
	return n.checkRelease(b)
}

func (n *Net) errUnfit(name, release string) error {
	return fmt.Errorf("node %q runs release %s, which cannot work with release %s of node %q: stop the older one, and start it with the newer release",
		name, release, n.cfg.Version, n.cfg.Self.Name)
}
