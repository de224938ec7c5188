package timeline

import (
	"fmt"
	"strings"
	"testing"

	"github.com/walle-log/walle/catalog/state"
)

// treeOf reads words: "b<a@5" is a child of a that forks at revision 5, "a:7" a record, "a+" an adoption, and "a-" an
// abandoned timeline.
func treeOf(text string) Tree {
	tree := NewTree()
	for word := range strings.FieldsSeq(text) {
		var t state.Timeline
		t.ID, _ = ParseID(word[:1])
		switch word[1] {
		case '<':
			t.Parent, _ = ParseID(word[2:3])
			t.Fork = uint64(word[4] - '0')
			tree.AddFile(FileOf(t))
		case ':':
			tree.AddRecord(t.ID, uint64(word[2]-'0'))
		case '+':
			tree.AddFile(Adopted.File(t.ID))
		case '-':
			tree.AddFile(Abandoned.File(t.ID))
		}
	}
	return tree
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		what, tree  string
		sites, want Standing
	}{
		{"a restart", "a:5", Owned, Owned},
		{"a reboot", "a:5", Unconfirmed, Unconfirmed},
		{"a copy", "a:5", Foreign, Foreign},
		{"a copy that has adopted", "a:5 b+", Foreign, Owned},
		{"a rollback past a record", "a:6", Owned, Unconfirmed},
		{"a rollback past a start", "c<a@5 c+", Owned, Unconfirmed},
		{"a rollback that is settled", "a:6 c<a@6 c+ c- b+", Owned, Owned},
		{"an owner with a clone", "b+ c<b@5", Owned, Unconfirmed},
		{"an owner whose copy has adopted", "b+ c<b@5 d<c@5 d+", Owned, Foreign},
		{"an owner that is abandoned", "b+ b-", Owned, Foreign},
		{"its next start", "a-", Owned, Foreign},
		{"a record whose timeline is lost", "c:9", Owned, Unconfirmed},
	} {
		tree := treeOf("a<0@1 a+ b<a@5 " + c.tree)
		if got := tree.Judge(tree.Line(0xb), c.sites, false); got != c.want {
			t.Errorf("%s is %v, want %v", c.what, got, c.want)
		}
	}
}

func TestEnds(t *testing.T) {
	for _, c := range []struct {
		what, tree string
		from       ID
		revision   uint64
		want       string
	}{
		{"release 0.4", "0:3", 0, 0, "0"},
		{"starts", "0:1 a<0@1 a:5 b<a@5", 0, 0, "b"},
		{"a parent that has gone on", "a<0@1 a:6 b<a@5", 0, 0, "ba"},
		{"that parent's own recovery", "a<0@1 a:6 b<a@5", 0xa, 6, "a"},
		{"an adoption despite it", "a<0@1 a:6 b<a@5 c<b@5 c+", 0, 0, "c"},
		{"two children", "a<0@1 b<a@5 b+ c<a@5", 0xa, 5, "bc"},
		{"the recovery of one", "a<0@1 b<a@5 b+ c<a@5", 0xc, 5, "c"},
		{"an abandoned child", "a<0@1 b<a@5 b+ b- c<a@5 c+", 0, 0, "c"},
		{"the recovery of that one", "a<0@1 b<a@5 b- d<b@5 d- c<a@5 c+", 0xb, 5, "d"},
		{"a new location without the oldest timelines", "b<a@5 c<b@6", 0, 0, "c"},
		{"a lost file", "a<0@1 b:9", 0xa, 5, "ab"},
		{"a cycle", "a<b@1 b<a@1", 0xa, 0, "a"},
	} {
		got := ""
		for _, id := range treeOf(c.tree).Ends(c.from, c.revision) {
			got += fmt.Sprintf("%x", uint64(id))
		}
		if got != c.want {
			t.Errorf("%s: the ends are %q, want %q", c.what, got, c.want)
		}
	}
}

func TestLine(t *testing.T) {
	tree := treeOf("a<0@1 a+ b<a@5 b:9 c<a@5")
	line := tree.Line(0xb)
	for id, want := range map[ID]uint64{0: 1, 0xa: 5, 0xb: 9, 0xc: 0} {
		for revision := uint64(1); revision <= 9; revision++ {
			if got := line.Includes(id, revision); got != (revision <= want) {
				t.Errorf("revision %d of %v is included: %v", revision, id, got)
			}
		}
	}
	if _, ok := tree.Missed(0xc, 0xb); ok {
		t.Error("a recovery may change to a sibling")
	}
	if !tree.MayBeClone(0xa, 0xb) || tree.MayBeClone(0xb, 0xb) || tree.MayBeClone(0xa, 0xc) {
		t.Error("only the records of a missed, unconfirmed timeline are in doubt")
	}
}
