package index

import (
	"testing"

	"github.com/walle-log/walle/keys/segment"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/relation"
	"github.com/walle-log/walle/replication"
)

// A bug that one entry provokes must not end the node that builds the index. Every look-up reads that entry instead.
func TestEvaluatorSurvivesPanic(t *testing.T) {
	r := NewRegistry(Config{SetHeader: func([]datum.Value, *replication.Entry) { panic("a bug") }})
	value := relation.IndexedValue{Type: datum.Int8OID, Used: make([]bool, headerColumns+1)}
	evaluate := r.newEvaluator(nil, &relation.Index{IndexedValue: value, Hashes: true}, &query.IndexedExpr{IndexedValue: value})
	var v segment.Value
	evaluate(&replication.Entry{}, &v)
	if v != (segment.Value{Failed: true}) {
		t.Errorf("%+v, want that it has failed", v)
	}
}
