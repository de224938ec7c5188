package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A world is one possible mapping from names to streams at one moment. It is immutable: applying a step of a call (see
// part) returns a new world.
type world map[string]content

// content is what the stream with a certain name holds.
type content struct {
	claim   int   // the last claim
	claims  []int // all claims of the stream, sorted
	trimmed int64 // entries before this one may have been dropped
	entries []string
}

// A part is one atomic step of a call: something that the call does or sees at a single moment before it returns.
type part struct {
	call  Call
	does  func(world) (after world, ok bool) // nil if it only sees something
	sees  func(world) bool
	maybe bool // it may also do nothing
}

// parts returns the parts of a call. They may be done in any order: a stream may be renamed
// after a session that appends to it has looked up its name.
func (c Call) parts() []part {
	sees := func(f func(world) bool) []part { return []part{{call: c, sees: f}} }
	does := func(f func(world) (world, bool)) []part { return []part{{call: c, does: f}} }
	switch {
	// An append also gets this answer if its claimed stream was dropped, even if another stream has the name by now.
	case c.Answer == NoStream && c.Act == Append:
		return sees(func(w world) bool { return !w.has(c.Name) || w.dropped(c.Claim) })
	case c.Answer == NoStream:
		return sees(func(w world) bool { return !w.has(c.Name) })
	case c.Answer == Exists && c.Act == Rename:
		return sees(func(w world) bool { return w.has(c.To) })
	case c.Answer == Exists:
		return sees(func(w world) bool { return w.has(c.Name) })
	case c.Act == Read:
		return sees(c.read)
	case c.Act == Append && c.Answer == Done:
		return append(sees(c.isClaimed), does(c.append)...)
	}
	return does(map[Act]func(world) (world, bool){
		Create: c.create, Drop: c.drop, Rename: c.rename, Claim: c.claim, Append: c.append, Trim: c.trim,
	}[c.Act])
}

// names returns the names that the part depends on.
func (p part) names(w world) []string {
	names := []string{p.call.Name}
	if p.call.Act == Rename {
		names = append(names, p.call.To)
	}
	for name, s := range w {
		if p.call.Act == Append && s.claim == p.call.Claim {
			names = append(names, name)
		}
	}
	return names
}

func (w world) has(name string) bool {
	_, there := w[name]
	return there
}

// dropped reports whether the stream of a claim is gone.
func (w world) dropped(claim int) bool {
	for _, s := range w {
		if slices.Contains(s.claims, claim) {
			return false
		}
	}
	return true
}

func (c Call) create(w world) (world, bool) {
	return w.with(c.Name, content{}), !w.has(c.Name)
}

func (c Call) drop(w world) (world, bool) {
	return w.without(c.Name), w.has(c.Name)
}

func (c Call) rename(w world) (world, bool) {
	return w.without(c.Name).with(c.To, w[c.Name]), w.has(c.Name) && !w.has(c.To)
}

// claim replaces the stream's previous claim. Appends under that claim that have not taken effect yet never will.
func (c Call) claim(w world) (world, bool) {
	s := w[c.Name]
	s.claim, s.claims = c.Claim, append(slices.Clip(s.claims), c.Claim)
	slices.Sort(s.claims)
	return w.with(c.Name, s), w.has(c.Name) && c.ID == int64(len(s.entries))
}

// isClaimed reports whether the call's name refers to the stream that its session has claimed.
func (c Call) isClaimed(w world) bool { return w[c.Name].claim == c.Claim }

// append appends to the claimed stream, whatever its name is now.
func (c Call) append(w world) (world, bool) {
	for name, s := range w {
		if s.claim == c.Claim {
			if c.Answer == Done && c.ID != int64(len(s.entries))+1 {
				return nil, false
			}
			s.entries = append(s.entries[:len(s.entries):len(s.entries)], c.Data...)
			return w.with(name, s), true
		}
	}
	return nil, false
}

func (c Call) trim(w world) (world, bool) {
	s := w[c.Name]
	s.trimmed = max(s.trimmed, c.ID)
	return w.with(c.Name, s), w.has(c.Name)
}

// read checks a read of all entries. The read may still show some trimmed entries. It is empty if the stream has no
// entries, or if all were trimmed.
func (c Call) read(w world) bool {
	s := w[c.Name]
	first := int(c.ID)
	if len(c.Data) == 0 {
		return w.has(c.Name) && len(s.entries) < max(1, int(s.trimmed))
	}
	return first <= max(1, int(s.trimmed)) && first <= len(s.entries) && slices.Equal(s.entries[first-1:], c.Data)
}

// tell describes the end of each stream.
func (w world) tell() string {
	const maxEntries = 10
	var list []string
	for _, name := range slices.Sorted(maps.Keys(w)) {
		s := w[name]
		list = append(list, fmt.Sprintf("%s with %d entries up to %q, claim %d", name, len(s.entries), s.entries[max(0, len(s.entries)-maxEntries):], s.claim))
	}
	if list == nil {
		return "no stream"
	}
	return strings.Join(list, "; ")
}

func (w world) with(name string, s content) world {
	after := maps.Clone(w)
	after[name] = s
	return after
}

func (w world) without(name string) world {
	after := maps.Clone(w)
	delete(after, name)
	return after
}
