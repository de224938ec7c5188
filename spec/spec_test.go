package spec

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/walle-log/walle/tools/longtest"
)

// scopes are those whose every state is visited. docs/internals/models.md says what they leave out.
var scopes = []struct {
	model, definitions string
	size               size
}{
	{"terms", "CLAIMS=2 TERMS=2", small},
	{"terms", "CLAIMS=3 TERMS=2", long},
	{"appends", "GROUPS=2", small},
	{"appends", "GROUPS=4", long},
	{"log", "TERMS=3 ENTRIES=1", small},
	{"log", "TERMS=2 ENTRIES=2", small},
	{"log", "TERMS=2 ENTRIES=1 GAPS=1 TRIMS=1 DAMAGE=1", small},
	{"log", "TERMS=3 ENTRIES=2", long},
	{"log", "TERMS=3 ENTRIES=1 GAPS=1 TRIMS=1", long},
	{"log", "TERMS=2 ENTRIES=2 GAPS=1 TRIMS=1 DAMAGE=1", long},
	{"log", "TERMS=2 ENTRIES=2 GAPS=1 FORGETS=1", long},
	{"leases", "TERMS=2", small},
	{"leases", "TERMS=3 REPLICAS=1", small},
	{"leases", "TERMS=3 RESTARTS=0", long},
	{"leases", "TERMS=4 REPLICAS=1 LEASE=2", long},
	{"leases", "TERMS=4 REPLICAS=1 SUMMARIES=1", long},
	{"rise", "TERMS=4 REPLICAS=1", small},
	{"rise", "TERMS=2", long},
	{"members", "TERMS=2", small},
	{"members", "TERMS=3 REPLICAS=1", small},
	{"members", "TERMS=4 REPLICAS=1", long},
	{"recovery", "BOUND=2 LEASE=4", small},
	{"names", "CHANGES=1 RESTARTS=1", small},
	{"names", "CHANGES=3 SWITCHES=1 REPLICAS=1", small},
	{"names", "CHANGES=1 MOVES=1 REPLICAS=1 APPENDS=0", small},
	{"names", "CHANGES=2 RECOVERIES=1 APPENDS=0", small},
	{"names", "CHANGES=2 SWITCHES=1", long},
	{"names", "CHANGES=1 MOVES=1 APPENDS=0", long},
	{"names", "CHANGES=1 MOVES=1 REPLICAS=1 RESTARTS=1", long},
	{"names", "CHANGES=1 MOVES=2 REPLICAS=1 APPENDS=0", long},
	{"holders", "CLAIMS=2 TERMS=2", small},
	{"holders", "CLAIMS=2 TERMS=3", long},
	{"holders", "CLAIMS=3 TERMS=2", long},
	{"holders", "CLAIMS=2 TERMS=3 DROPPED=1", long},
}

// A variant is a rejected design. Its definitions lie within one of the scopes, so the design is what makes it fail.
type variant struct {
	model, name, definitions, violates string
	size                               size
}

var variants = []variant{
	{"terms", "AddressByNode", "", "I0", long},
	{"terms", "AnswerBeforeSync", "", "I1", small},
	{"terms", "PromiseTwice", "", "I1", long},
	{"terms", "TokenBeforeMajority", "", "I1", long},

	{"appends", "AckBeforeSync", "", "I3", long},
	{"appends", "SplitGroup", "", "I7", small},
	{"appends", "PlainFailure", "", "I9", small},

	{"log", "LongestLog", "", "I5", small},
	{"log", "Restamping", "", "I5", small},
	{"log", "CountingCopies", "", "I5", small},
	{"log", "HalfRecovered", "", "I5", long},
	{"log", "NoFence", "TERMS=2", "I5", small},
	{"log", "CutByLength", "ENTRIES=1", "I2", long},
	{"log", "SummaryNoPromise", "TERMS=2 GAPS=1", "I5", long},
	{"log", "UncheckedFetch", "TERMS=2 DAMAGE=1", "I6", long},
	{"log", "TrimUncommitted", "TERMS=1 TRIMS=1", "I3", long},
	{"log", "ForgetAtCommit", "TERMS=2 FORGETS=1", "I5", long},
	{"log", "WiderGap", "TERMS=1 DAMAGE=1", "I5", small},

	{"leases", "ForceDoesNotWait", "", "I8", long},
	{"leases", "RestartForgetsWait", "", "I8", long},
	{"leases", "AnyRelease", "TERMS=3 REPLICAS=1", "I8", long},
	{"leases", "TokenWithoutNumber", "TERMS=3 REPLICAS=1", "I8", small},
	{"leases", "ReleaseOfAttempt", "TERMS=3 REPLICAS=1", "I8", long},
	{"leases", "SummaryKeepsHolder", "TERMS=4 REPLICAS=1 SUMMARIES=1", "I8", long},

	{"rise", "NewMembersFence", "TERMS=4 REPLICAS=1", "Stays", small},
	{"rise", "ForceWithoutLease", "TERMS=4 REPLICAS=1", "Stays", long},
	{"rise", "RiseEndsLease", "TERMS=4 REPLICAS=1", "I8", long},
	{"rise", "RiseOverOthers", "TERMS=4 REPLICAS=1", "I5", long},

	{"members", "NewMembersAlone", "", "I5", long},
	{"members", "LeaveBeforeServed", "", "I5", small},
	{"members", "PromiseToOldConfig", "", "I5", long},
	{"members", "VotesAsCopies", "", "I5", long},
	{"members", "TrustCatalog", "REPLICAS=1", "I5", small},

	{"recovery", "SurvivorsOnly", "", "I8", long},
	{"recovery", "WholeLease", "", "I8", long},
	{"recovery", "LeaseInCatalog", "", "I8", long},

	{"names", "FreeAtOnce", "APPENDS=0", "FreshLookup", small},
	{"names", "HoldersOnly", "APPENDS=0", "FreshLookup", long},
	{"names", "HoldersFirst", "", "InformedWriter", small},
	{"names", "AskOnce", "", "InformedWriter", long},
	{"names", "LookupBeforeLease", "", "InformedWriter", long},
	{"names", "ClearAnyMark", "CHANGES=2 APPENDS=0", "FreshLookup", long},
	{"names", "OffAtOnce", "CHANGES=2 SWITCHES=1 APPENDS=0", "FreshLookup", long},
	{"names", "SnapshotConfig", "MOVES=1 APPENDS=0", "FreshLookup", long},
	{"names", "NewMembersOnly", "MOVES=1 APPENDS=0", "FreshLookup", long},
	{"names", "StartingAnswers", "RESTARTS=1 APPENDS=0", "FreshLookup", long},
	{"names", "StartingConfirms", "RESTARTS=1 APPENDS=0", "FreshLookup", long},
	{"names", "LookupByVersion", "CHANGES=2 RECOVERIES=1 APPENDS=0", "FreshLookup", long},
	{"names", "AwaitByVersion", "CHANGES=2 RECOVERIES=1 APPENDS=0", "FreshLookup", long},

	{"holders", "AnyMajority", "", "FoundWriter", long},
	{"holders", "PromiseFollows", "", "FoundWriter", long},
	{"holders", "AllSuffice", "", "FoundWriter", long},
	{"holders", "DeletedIsFree", "DROPPED=1", "FoundWriter", long},
}

// The invariants must hold in every state of each scope.
func TestScopes_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, s := range scopes {
		t.Run(s.model+"/"+s.definitions, func(t *testing.T) {
			got := search(t, s.model, s.definitions, s.size)
			if got.violated != "" {
				t.Fatalf("%s is violated", got.violated)
			}
			t.Logf("%s states", got.states)
		})
	}
}

// If a rejected design passed, either the model could not see its fault, or the protocol would have a needless rule.
func TestVariants_Slow(t *testing.T) {
	longtest.Slow(t)
	for _, v := range variants {
		t.Run(v.model+"/"+v.name, func(t *testing.T) {
			if got := search(t, v.model, v.definitions+" VARIANT="+v.name, v.size); got.violated != v.violates {
				t.Errorf("it violates %q, want %q", got.violated, v.violates)
			}
		})
	}
}

// A variant that is missing from the table would never be checked.
func TestAllVariantsAreListed(t *testing.T) {
	files, _ := filepath.Glob("*.pml") // the pattern is valid
	for _, file := range files {
		model := strings.TrimSuffix(file, ".pml")
		for _, m := range regexp.MustCompile(`rejected\(([A-Z]\w+)\)`).FindAllStringSubmatch(source(t, model), -1) {
			if !slices.ContainsFunc(variants, func(v variant) bool { return v.model == model && v.name == m[1] }) {
				t.Errorf("variant %s of %s is not listed", m[1], file)
			}
		}
	}
}
