package regex

import (
	"errors"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/query/memory"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/tools/fuzztest"
)

// patience interrupts a search when it is asked once too often. That is a measure of work which no clock affects.
type patience int

var errImpatient = errors.New("interrupted")

func (p *patience) Interrupted() error {
	*p--
	if *p < 0 {
		return errImpatient
	}
	return nil
}

func (*patience) Room() memory.Room { return memory.Room{} }

func mustCompile(t testing.TB, source string) *Pattern {
	p, err := Compile(new(patience), source, "")
	if err != nil {
		t.Fatalf("%s: %v", source, err)
	}
	return p
}

func all(p *Pattern, text string, asks patience) (found [][]int, err error) {
	err = p.Each(&asks, text, Want{Most: -1, Groups: true}, func(bounds []int) error {
		found = append(found, slices.Clone(bounds))
		return nil
	})
	return found, err
}

func randomText(random *rand.Rand, pieces []string, n int) string {
	var b strings.Builder
	for range n {
		b.WriteString(pieces[random.IntN(len(pieces))])
	}
	return b.String()
}

// sameAsGo compares the bounds of whole matches, on which Go's longest matches agree with PostgreSQL.
func sameAsGo(t *testing.T, p *Pattern, source, text string) int {
	t.Helper()
	reference := regexp.MustCompile("(?s)" + source)
	reference.Longest()
	want := reference.FindAllStringIndex(text, -1)
	found, err := all(p, text, 1e6)
	var got [][]int
	for i, bounds := range found {
		if i == 0 || bounds[0] < bounds[1] || bounds[0] != found[i-1][1] { // Go omits an empty match behind another
			got = append(got, bounds[:2])
		}
	}
	exists, _ := p.Match(new(patience(1e6)), text)
	if err != nil || !slices.EqualFunc(got, want, slices.Equal) || exists != (want != nil) {
		t.Fatalf("%s in %q: %v, %v, %v; want %v", source, text, got, exists, err, want)
	}
	return len(got)
}

// TestMatches fails if a generated pattern has other matches than in Go, in short texts or in those with checkpoints.
func TestMatches(t *testing.T) {
	random, seen := rand.New(rand.NewPCG(1, 2)), 0
	atoms := strings.Fields(`a b ab . [ab] [^a] é ^ $ (a|ab) (b*) (a)? a{2} (?:ba|b)+ (a|é|)* x |
		.*x (a.*x|b){0,3} .{2,9}`)
	for range 1000 {
		source := randomText(random, atoms, 1+random.IntN(4))
		p := mustCompile(t, source)
		for _, length := range []int{3, 12, 12, random.IntN(2) * random.IntN(2) * 700} {
			seen += sameAsGo(t, p, source, randomText(random, []string{"a", "b", "é", " ", "\n", "ab"}, length))
		}
	}
	if seen < 5000 {
		t.Errorf("only %d matches were compared", seen)
	}
}

// TestFullCache fails if the states of a pattern that has very many are all kept, or if dropping them changes a match.
func TestFullCache(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	const source = `([abé]*a[abé]{16})x(.{16}b)`
	p := mustCompile(t, source)
	text := randomText(random, append(slices.Repeat([]string{"a", "b", "é"}, 300), "x"), 40_000)
	if sameAsGo(t, p, source, text) == 0 {
		t.Error("the text has no match")
	}
	s := p.search(new(patience(1e6)), strings.ReplaceAll(text, "x", ""), 0)
	s.find(0, long)
	states := 0
	for _, a := range s.automata {
		states += len(a.states)
	}
	if states == 0 || states*entryBytes > 2*cacheBytes {
		t.Errorf("the cache has %d states", states)
	}
}

// TestLinear fails if a search reads a text again and again, or cannot be interrupted.
func TestLinear(t *testing.T) {
	text := strings.Repeat("a", 20_000)
	for source, matches := range map[string]int{
		`a|a.*b`: len(text), `(a|a.*b)*`: 2, `(a*)*b`: 0, `a.*b`: 0, `(a*)(a*)(a*)(a)$`: 1,
		`(a+?)*$`: 2, `a.*?`: len(text),
	} {
		p := mustCompile(t, source)
		// Reading the text once for each of its characters would ask 3000 times.
		if found, err := all(p, text, 200); err != nil || len(found) != matches {
			t.Errorf("%s has %d matches, want %d: %v", source, len(found), matches, err)
		}
		if _, err := all(p, strings.Repeat(text, 10), 0); err != errImpatient {
			t.Errorf("%s is not interrupted: %v", source, err)
		}
	}
}

// TestTooComplex fails if a short pattern can take much memory or stack.
func TestTooComplex(t *testing.T) {
	for _, source := range []string{
		`((a{255}){255}){255}`, `(((){255}){255}){255}`, strings.Repeat("(", 5000), strings.Repeat("a", maxSize+1),
		strings.Repeat("(", 20) + "a" + strings.Repeat("){255}", 20),
	} {
		if _, err := Compile(new(patience), source, ""); err == nil || !strings.Contains(err.Error(), "too complex") {
			t.Errorf("%.30s: %v", source, err)
		}
	}
}

// onNode is a statement on a node whose heap is empty.
type onNode struct{ limit *memory.Limit }

func (onNode) Interrupted() error  { return nil }
func (n onNode) Room() memory.Room { return memory.Room{Node: n.limit} }

// TestLargePatternsAskForMemory fails if a long source or a large automaton can take memory that the node lacks, or if
// either keeps its reservation.
func TestLargePatternsAskForMemory(t *testing.T) {
	node := onNode{memory.NewLimit(1<<20, 0)} // with its headroom, it has 65 MiB
	node.limit.Heap, node.limit.Collect = func() int64 { return 0 }, func() {}
	for range 3 {
		for source, fits := range map[string]bool{
			strings.Repeat(".", 150_000): true, strings.Repeat(".", 300_000): false,
			`((a{255}){255}){2}`: true, `((a{255}){255}){7}`: false,
		} {
			p, err := Compile(node, source, "")
			if err == nil {
				_, err = p.Match(node, "a")
			}
			if fits && err != nil || !fits && !pgerror.HasCode(err, "53200") {
				t.Errorf("%.20s, of %d bytes: %v", source, len(source), err)
			}
		}
	}
}

// FuzzPattern fails if a pattern causes a panic or an error without a code, or has a group outside its match.
func FuzzPattern(plain *testing.F) {
	f := fuzztest.Varied(plain)
	for _, source := range []string{
		`(?ix)^(a|ab) # c`, `[[:]`, `[^]\d[:alpha:]a-c-]+?\y`, `(?:(a){0,3}|\x41\u00e9\101\cA)*$`,
		`***=(`, `(a*?){2}(?#)(b)+`,
	} {
		f.Add(source, "aab é")
	}
	f.Fuzz(func(t *testing.T, source, text string) {
		p, err := Compile(new(patience), source, "")
		if err != nil {
			if !pgerror.HasCode(err, "2201B", "0A000") {
				t.Fatal(err)
			}
			return
		}
		found, _ := all(p, strings.ToValidUTF8(text, "?"), 100)
		for _, bounds := range found {
			outside := func(pos int) bool { return pos != nowhere && (pos < bounds[0] || pos > bounds[1]) }
			if slices.ContainsFunc(bounds, outside) {
				t.Fatalf("%q in %q: %v", source, text, bounds)
			}
		}
	})
}
