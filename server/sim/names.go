package sim

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// checkNames checks everything that clients were told about names against the catalog's
// log. Each entry of the log produces a version: it determines which stream has which
// name. For every statement there must be a version that agrees with the answer. That
// version must not be older than one that any client had been told of before the statement
// began, and must not have been written after the statement ended. Each acknowledged
// change must have produced a version, and each version must come from a change that a
// client asked for.
//
// A statement that uses a claim may use the old name until the rename is acknowledged. A statement that uses an
// independent stream may do the same: see outlived.
func checkNames(statements []*statement, lastOrder int, versions []version) error {
	c := nameCheck{versions: versions, made: make([]*statement, len(versions)), told: make([]int, lastOrder+2)}
	c.repeated = make(map[int][]*statement)
	ends := make([]*statement, lastOrder+2) // indexed by order
	for _, s := range statements {
		if s.outcome != open {
			ends[s.ended.order] = s
		}
	}
	for order, s := range ends {
		c.told[order] = c.told[max(0, order-1)]
		if s == nil || !s.tellsOfNames() {
			continue
		}
		at, ok := c.find(s)
		if !ok {
			return fmt.Errorf("what this statement was told of names was not so at its time:\n%v\n%s", s, c.tell(s))
		}
		if s.outcome == done && s.verb.changesNames() {
			c.made[at] = s
		}
		if s.outcome == missing && s.verb.changesNames() {
			c.repeated[at] = append(c.repeated[at], s)
		}
		c.told[order] = max(c.told[order], at)
	}
	return c.explained(statements)
}

// version holds the names after an entry of the catalog's log.
type version struct {
	at    time.Duration  // when the entry was appended
	names map[string]int // the stream of each name, as the number of its CREATE
}

type nameCheck struct {
	versions []version
	made     []*statement         // for each version, the acknowledged statement that made it, or nil
	told     []int                // indexed by order: the newest version that any client had been told of
	repeated map[int][]*statement // by version: the drops and renames that have found no stream there
}

// tellsOfNames reports whether the answer to s says which stream has a name.
func (s *statement) tellsOfNames() bool {
	switch s.outcome {
	// For a statement that uses a claim, "missing" only means that the claimed stream is gone. It says nothing about
	// the name.
	case missing:
		return !s.claimed()
	case exists:
		return true
	case done:
		return s.verb == drop || s.stream != 0
	}
	return false
}

// find returns the oldest version that agrees with s, or that s may have made.
func (c *nameCheck) find(s *statement) (at int, ok bool) {
	for i := c.oldest(s); i < len(c.versions) && c.versions[i].at <= s.ended.at; i++ {
		if s.usesIndependent() && c.fits(i, s) && (c.lost(i, s) || c.outlived(i, s)) {
			continue
		}
		if c.fits(i, s) && !(s.claimed() && c.lost(i, s)) {
			return i, true
		}
	}
	return 0, false
}

// oldest returns the oldest version that s may use. A plain read uses the names that its
// node knows, which may be outdated.
func (c *nameCheck) oldest(s *statement) int {
	switch {
	case s.claimed(), s.usesIndependent():
		return 0
	case s.fresh() || s.outcome == missing:
		return c.told[s.began.order]
	}
	return c.told[s.known]
}

// lost reports whether s should have known that its stream has lost the name which the stream had in version i. That is
// so if the change was acknowledged, without a warning, before s began.
func (c *nameCheck) lost(i int, s *statement) bool {
	for i < len(c.versions) && c.versions[i].names[s.name] == s.stream {
		i++
	}
	if i == len(c.versions) || c.made[i] == nil {
		return false
	}
	return !c.made[i].unheard && c.made[i].ended.order < s.began.order
}

// fits reports whether a version agrees with the answer to s.
func (c *nameCheck) fits(i int, s *statement) bool {
	now := c.versions[i].names
	switch {
	case s.outcome == missing:
		return now[s.name] == 0
	case s.outcome == exists && s.verb == rename:
		return now[s.to] != 0
	case s.outcome == exists:
		return now[s.name] != 0
	case s.verb.changesNames():
		return c.made[i] == nil && c.makes(i, s)
	}
	return now[s.name] == s.stream
}

// makes reports whether s may have made a version.
func (c *nameCheck) makes(i int, s *statement) bool {
	if i == 0 || c.versions[i].at+time.Microsecond < s.began.at {
		return false
	}
	before, now := c.versions[i-1].names, c.versions[i].names
	switch s.verb {
	case create:
		return before[s.name] == 0 && now[s.name] == s.number
	case drop:
		return before[s.name] != 0 && now[s.name] == 0 && len(now) < len(before)
	}
	moved := before[s.name]
	return moved != 0 && before[s.to] == 0 && now[s.to] == moved && (s.stream == 0 || s.stream == moved)
}

// explained checks that every change of names was requested by a client. A version that no acknowledged statement made
// must match a statement with an unknown outcome. Each such statement can explain one version.
func (c *nameCheck) explained(statements []*statement) error {
	used := make(map[*statement]bool)
	for i := 1; i < len(c.versions); i++ {
		if c.made[i] != nil || maps.Equal(c.versions[i-1].names, c.versions[i].names) {
			continue
		}
		by := slices.IndexFunc(statements, func(s *statement) bool {
			return s.outcome == unknown && s.verb.changesNames() && !used[s] && c.makes(i, s)
		})
		if by < 0 {
			return fmt.Errorf("no client has asked for what entry %d of the catalog's log did at %v: from %v to %v", i, c.versions[i].at, c.versions[i-1].names, c.versions[i].names)
		}
		used[statements[by]] = true
	}
	return nil
}

// tell lists the versions that s may have used.
func (c *nameCheck) tell(s *statement) string {
	text := "names were then"
	for i := c.oldest(s); i < len(c.versions) && c.versions[i].at <= s.ended.at; i++ {
		text += fmt.Sprintf("\n%v from entry %d at %v", c.versions[i].names, i, c.versions[i].at)
	}
	return text
}

// versionsOf returns the names after each entry of the log that ends with the given entry.
func versionsOf(last *change) []version {
	versions := []version{{}}
	for _, c := range last.line() {
		v := version{at: c.at, names: make(map[string]int)}
		for d := range c.snapshot.Streams() {
			if madeBy(d) != 0 { // otherwise a recovery has found the stream, and has generated its name
				v.names[d.Name] = madeBy(d)
			}
		}
		versions = append(versions, v)
	}
	return versions
}
