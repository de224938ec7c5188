package pgfront

import (
	"reflect"
	"slices"
	"unsafe"

	"github.com/walle-log/walle/internal/deepsize"
	"github.com/walle-log/walle/pgfront/reading"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/statement"
	"github.com/walle-log/walle/pgfront/statement/copying"
	"github.com/walle-log/walle/pgfront/statement/insert"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/builtins"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/query/rowcodec"
)

// The price of a plan is its size in memory, measured by walking its objects. The length of the text would be a poor
// estimate: SELECT * has a node for each column of its stream.

// planPackages lists the packages whose types either belong to one plan or never change.
var planPackages = []string{
	reflect.TypeFor[query.Prepared]().PkgPath(), reflect.TypeFor[relation.Desc]().PkgPath(),
	reflect.TypeFor[rowcodec.Decoder]().PkgPath(),
}

// planTypes are the parts of plans in packages that also have shared state.
var planTypes = []reflect.Type{
	reflect.TypeFor[prepared](), reflect.TypeFor[session.Resolver](), reflect.TypeFor[statement.Select](), reflect.TypeFor[insert.Plan](),
	reflect.TypeFor[insert.Columns](), reflect.TypeFor[session.StreamRelation](), reflect.TypeFor[executePlan](),
	reflect.TypeFor[explainPlan](), reflect.TypeFor[copying.Plan](), reflect.TypeFor[builtins.Call](), reflect.TypeFor[reading.Stream](),
}

var planParts = deepsize.Rules{
	Owns: func(t reflect.Type) bool {
		return slices.Contains(planTypes, t) || slices.Contains(planPackages, t.PkgPath())
	},
	Opaque: map[reflect.Type]func(unsafe.Pointer) int64{
		reflect.TypeFor[datum.Value](): func(at unsafe.Pointer) int64 { return (*datum.Value)(at).Size() - datum.Null.Size() },
	},
}

// price returns the memory of the plan, without that of the parsed statement.
func (p *prepared) price() int64 { return planParts.Of(p) }
