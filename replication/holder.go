package replication

import (
	"encoding/binary"
	"strings"
)

// Holder is a claim's description of itself. Replicas store it with their promise, and report it to other claims.
// Usually it is just a name. The other forms begin with holderMark:
//
//	| mark | 'a' | program 16 | role 4 | number 8 | name |    an attempt
//	| mark | 'n' | name |                                     a claim that a node makes for itself
//	| mark | 'p' | name |                                     a name that itself begins with the mark
type Holder string

const (
	holderMark    = "\x01"
	attemptPrefix = holderMark + "a"
	nodePrefix    = holderMark + "n"
	plainPrefix   = holderMark + "p"
	attemptSize   = 16 + 4 + 8
)

// Attempt is one of the numbered claims of a program. A later attempt takes over from the earlier ones. It does not
// wait for their leases (I8), unless its own lease is shorter. Other programs still wait for those leases, unless the
// program releases the later attempt.
//
// Replicas recognize the program by its token, a secret that it gives with each claim. Without the numbers, the token
// would not be enough:
//
//  1. the program claims on node A, which hangs. It claims on B, and leads
//  2. A wakes up, and its claim takes the stream at once. It finds its client gone, and releases
//  3. another program leads, while the first still relies on its lease from B
type Attempt struct {
	Program [16]byte // a digest of the program's token
	Role    uint32   // the role that the program acts as
	Number  uint64   // from 1. The zero Attempt is that of a claim without a token
}

// IsZero reports whether a belongs to no program.
func (a Attempt) IsZero() bool { return a.Number == 0 }

// SharesSecret reports whether both attempts were made with the same token, regardless of their roles.
func (a Attempt) SharesSecret(b Attempt) bool {
	return !a.IsZero() && !b.IsZero() && a.Program == b.Program
}

// Succeeds reports whether a is a later attempt of the program that made b.
func (a Attempt) Succeeds(b Attempt) bool {
	return a.SharesSecret(b) && a.Role == b.Role && a.Number > b.Number
}

// ClientHolder describes a client's claim. The attempt may be zero.
func ClientHolder(name string, a Attempt) Holder {
	switch {
	case !a.IsZero():
		b := append([]byte(attemptPrefix), a.Program[:]...)
		b = binary.BigEndian.AppendUint32(b, a.Role)
		b = binary.BigEndian.AppendUint64(b, a.Number)
		return Holder(append(b, name...))
	case strings.HasPrefix(name, holderMark):
		return Holder(plainPrefix + name)
	}
	return Holder(name)
}

// NodeHolder describes a short claim that a node makes for its own purposes.
func NodeHolder(name string) Holder { return Holder(nodePrefix + name) }

// IsNode reports whether NodeHolder has made h.
func (h Holder) IsNode() bool { return strings.HasPrefix(string(h), nodePrefix) }

// Attempt returns the attempt of h; zero if it has none.
func (h Holder) Attempt() (a Attempt) {
	rest, ok := strings.CutPrefix(string(h), attemptPrefix)
	if !ok || len(rest) < attemptSize {
		return a
	}
	b := []byte(rest[:attemptSize])
	return Attempt{Program: [16]byte(b), Role: binary.BigEndian.Uint32(b[16:]), Number: binary.BigEndian.Uint64(b[20:])}
}

// Succeeds reports whether h is a later attempt of the program that made the holder in the parameter other.
func (h Holder) Succeeds(other Holder) bool { return h.Attempt().Succeeds(other.Attempt()) }

// String returns the name, which is all that people may see of a holder.
func (h Holder) String() string {
	switch name := string(h); {
	case !h.Attempt().IsZero():
		return name[len(attemptPrefix)+attemptSize:]
	case h.IsNode():
		return name[len(nodePrefix):]
	default:
		return strings.TrimPrefix(name, plainPrefix)
	}
}
