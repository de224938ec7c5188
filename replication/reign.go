package replication

import (
	"encoding/binary"
	"fmt"
	"iter"
	"strings"
	"time"
)

// Reign is a period in which one program was the writer of a stream. It begins with a claim. It continues when that
// claim rises, which means that it wins a new term and keeps its log. It also continues when a later claim of the same
// program, an Attempt, takes over the running lease. Reigns are only shown to users: nothing in the protocol depends on
// them. reign_list.go explains how they are kept.
type Reign struct {
	FirstTerm, LastTerm Term
	Claim               ClaimID // the claim that won LastTerm
	Moves               uint64  // how often a later attempt has taken over
	First               EntryID // the reign's first entry, if it has any; its entries end where the next reign's begin

	Writer string // the name of the claim's holder
	Claimant

	// Began and Ended are in microseconds since 1970. Ended is 0 while the reign is open, and also if no member knows
	// when it ended.
	Began, Ended int64
	Ending       Ending
}

// Claimant describes the session that makes a claim.
type Claimant struct {
	Role, Address, Service string
	// SharesSession says that the session holds the claims of many streams. The standbys of such a program wait for
	// notifications, and not in line.
	SharesSession bool
}

// Ending says why a reign has ended. The numbers are part of the stored format. If members disagree, the greatest
// value wins, for these reasons:
//
//   - Released comes from the writer itself, which knows that it gave its lease back.
//   - Expired is written only by a later claim that has heard from a majority and has begun its term.
//   - Forced is noted by a single member, which may be wrong. If a member has missed the end of a reign, the next
//     writer sends it a Prepare with force, and the member then notes Forced.
type Ending uint8

const (
	EndingForced   Ending = iota + 1 // a claim with force has fenced the writer while its lease ran
	EndingExpired                    // its lease has run out
	EndingReleased                   // the writer has given its lease back
)

func (e Ending) String() string {
	switch e {
	case 0:
		return "open"
	case EndingForced:
		return "forced"
	case EndingExpired:
		return "expired"
	case EndingReleased:
		return "released"
	}
	return fmt.Sprintf("ending %d", uint8(e))
}

// Reigns lists the latest reigns of a stream, the newest first. It stays encoded, since most of it is only passed on:
//
//	list    [ size | reign ]
//	reign   first term | last term | node | nonce | moves | first | began | ended | ending | shares session |
//	        writer | role | address | service
//
// Numbers are uvarints, and a text is its size and its bytes. A reader skips what follows the last field of a reign.
type Reigns string

const (
	// ReignsMax is the maximum size of a list in bytes. That is enough for about twenty reigns.
	ReignsMax = 2 << 10
	// reignTextMax is the maximum size of a text in a reign, in bytes. Longer texts are truncated.
	reignTextMax = 128
)

// All yields the reigns, the newest first.
func (list Reigns) All() iter.Seq[Reign] {
	return func(yield func(Reign) bool) {
		for r, older, ok := list.split(); ok && yield(r); {
			r, older, ok = older.split()
		}
	}
}

// split returns the newest reign, and the list without it. ok is false if the list is empty or malformed.
func (list Reigns) split() (r Reign, older Reigns, ok bool) {
	outer := reignReader{rest: string(list)}
	in := reignReader{rest: outer.text()}
	r = Reign{
		FirstTerm: Term(in.number()), LastTerm: Term(in.number()), Claim: ClaimID{Node: NodeID(in.number()), Nonce: in.number()},
		Moves: in.number(), First: EntryID(in.number()), Began: int64(in.number()), Ended: int64(in.number()), Ending: Ending(in.number()),
	}
	r.SharesSession = in.number() != 0
	r.Writer, r.Role, r.Address, r.Service = in.text(), in.text(), in.text(), in.text()
	if in.failed {
		return Reign{}, "", false
	}
	return r, Reigns(outer.rest), true
}

// The method with returns the list with r as its newest reign, and without the oldest ones that no longer fit.
func (list Reigns) with(r Reign) Reigns {
	var sharesSession uint64
	if r.SharesSession {
		sharesSession = 1
	}
	body := make([]byte, 0, 256)
	for _, n := range [...]uint64{
		uint64(r.FirstTerm), uint64(r.LastTerm), uint64(r.Claim.Node), r.Claim.Nonce,
		r.Moves, uint64(r.First), uint64(r.Began), uint64(r.Ended), uint64(r.Ending), sharesSession,
	} {
		body = binary.AppendUvarint(body, n)
	}
	for _, text := range [...]string{r.Writer, r.Role, r.Address, r.Service} {
		if len(text) > reignTextMax {
			text = strings.ToValidUTF8(text[:reignTextMax], "")
		}
		body = append(binary.AppendUvarint(body, uint64(len(text))), text...)
	}
	size := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64), uint64(len(body)))
	return Reigns(string(size) + string(body) + string(list.newest(ReignsMax-len(size)-len(body))))
}

// newest returns as many of the newest reigns as fit into the given number of bytes.
func (list Reigns) newest(bytes int) Reigns {
	if len(list) <= bytes {
		return list
	}
	in, fits := reignReader{rest: string(list[:bytes])}, 0
	for in.text(); !in.failed; in.text() {
		fits = bytes - len(in.rest)
	}
	return list[:fits]
}

// upTo returns the list without the reigns that began after term t.
func (list Reigns) upTo(t Term) Reigns {
	for {
		r, older, ok := list.split()
		if !ok || r.FirstTerm <= t {
			return list
		}
		list = older
	}
}

// ended returns the list with an ending for its newest reign, if that is the reign of claim c.
func (list Reigns) ended(c ClaimID, how Ending, at int64) Reigns {
	r, older, ok := list.split()
	if !ok || r.Claim != c || r.Ending >= how {
		return list
	}
	r.Ending, r.Ended = how, at
	return older.with(r)
}

// reignReader reads the fields of a list. After a failure, all fields are zero.
type reignReader struct {
	rest   string
	failed bool
}

func (in *reignReader) number() uint64 {
	n, size := binary.Uvarint([]byte(in.rest[:min(len(in.rest), binary.MaxVarintLen64)]))
	if size <= 0 {
		in.rest, in.failed = "", true
		return 0
	}
	in.rest = in.rest[size:]
	return n
}

func (in *reignReader) text() (text string) {
	size := in.number()
	if size > uint64(len(in.rest)) {
		in.rest, in.failed = "", true
		return ""
	}
	text, in.rest = in.rest[:size], in.rest[size:]
	return text
}

func (r Reign) String() string {
	text := fmt.Sprintf("%s terms %d..%d from entry %d", r.Writer, r.FirstTerm, r.LastTerm, r.First)
	text += flagText(r.Moves > 0, fmt.Sprintf("moves %d", r.Moves)) + flagText(r.Ending != 0, r.Ending.String())
	return text + flagText(r.Ended != 0, fmt.Sprintf("after %v", time.Duration(r.Ended-r.Began)*time.Microsecond))
}

func (list Reigns) String() string {
	var parts []string
	for r := range list.All() {
		parts = append(parts, r.String())
	}
	return "[" + strings.Join(parts, "; ") + "]"
}
