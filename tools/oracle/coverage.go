package main

import (
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgdata"
)

// coverage counts the functions that a campaign has called. A call counts only if both sides agree on the statement's
// answer, and the answer has a value that is not null.
type coverage struct {
	mu     sync.Mutex
	called map[string]int
}

var kindsOfCalls = []string{"function ", "aggregate ", "window ", "set ", "hypothetical "}

func (c *coverage) note(statement *node, a answer) {
	if !slices.ContainsFunc(a.rows, func(row string) bool { return strings.Contains(row, `"`) }) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	statement.walk(func(n *node) {
		for _, kind := range kindsOfCalls {
			if name, ok := strings.CutPrefix(n.label, kind); ok {
				name, _, _ = strings.Cut(name, "(")
				c.called[name]++
			}
		}
	})
}

// print lists the functions that a user may call, but that no statement has called.
func (c *coverage) print(w io.Writer) {
	missing := map[string]bool{}
	all := 0
	for name := range callable() {
		all++
		missing[name] = c.called[name] == 0
	}
	maps.DeleteFunc(missing, func(_ string, is bool) bool { return !is })
	fmt.Fprintf(w, "%d of %d functions called with values; not: %s\n", all-len(missing), all, strings.Join(slices.Sorted(maps.Keys(missing)), " "))
}

var ofSession = regexp.MustCompile(`^(has_|current_|inet_|getpg|getdata|version|now|transaction_|statement_|to_reg|reg|col_desc|obj_desc|shobj|format_type)`)

// callable returns the names of the functions that package query implements, and for whose argument types there are
// literals.
func callable() map[string]bool {
	names := map[string]bool{}
	data := pgdata.Load()
	behind := map[uint32]bool{} // the functions that implement operators
	for _, o := range data.Operators {
		behind[o.Proc] = true
	}
	for i := range data.Procs {
		p := &data.Procs[i]
		if names[p.Name] || behind[p.OID] || ofSession.MatchString(p.Name) || p.Volatile == 'v' || strings.HasPrefix(p.Name, "pg_") {
			continue
		}
		var args []string
		usable := true
		for _, t := range p.Args {
			t := bind(datum.OID(t), datum.Int4OID)
			usable = usable && known(t)
			args = append(args, "null::"+datum.TypeName(t))
		}
		if !usable {
			continue
		}
		over := ""
		if p.Kind == 'w' {
			over = " over ()"
		}
		env := query.Env{Resolver: resolver{}, Session: session{}}
		if _, err := query.PlanText("select "+p.Name+"("+strings.Join(args, ", ")+")"+over, env); err == nil {
			names[p.Name] = true
		}
	}
	return names
}
