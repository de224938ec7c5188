package grpcnet

import (
	"fmt"
	"regexp"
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

// checkRelease returns an error if the sender of b cannot work with this node. An older release accepts this node's
// handshakes, and a call does not show who has answered it. So p remembers the error, and calls, scans and pipes to it
// fail until its next handshake.
func (n *Net) checkRelease(p *peer, b *handshake) error {
	if !IsTooOld(b.version) && !n.cfg.Versions.excludes(b.supplement.versions) {
		p.unfit.Store(nil)
		return nil
	}
	err := fmt.Errorf("node %q runs release %s, which cannot work with release %s of node %q: stop the older one, and start it with the newer release",
		b.name, b.version, n.cfg.Version, n.cfg.Self.Name)
	p.unfit.Store(&err)
	return err
}
