package relation

import (
	"context"
	"time"

	"github.com/walle-log/walle/query/datum"
)

// PageResolver is implemented by a Resolver whose streams can be read with walle.read().
type PageResolver interface {
	// Pages returns the pages of the stream that has the given name at the time of each read. It succeeds even if no
	// such stream exists, because the right error depends on the reader's position, which a plan does not know.
	Pages(name string) Pages
}

// Pages is the result of walle.read(): a stream's columns, and then PageColumns. Its Scan is not used.
type Pages interface {
	Relation
	ReadPage(ctx context.Context, spec PageSpec) (Rows, error)
}

// PageColumns tell where a reader continues.
var PageColumns = []Column{
	{Name: "next_position", Type: datum.TextOID},
	{Name: "at_end", Type: datum.BoolOID},
	{Name: "page_info", Type: datum.JSONOID},
}

// PageSpec has the arguments of walle.read(), which docs/sql/follow.md explains.
type PageSpec struct {
	After      datum.Value  // a text, or null
	Keys       *datum.Array // of texts; nil for all entries
	Codec      *datum.Codec // parses Keys
	MaxBytes   int64
	Wait       time.Duration
	Until      int64
	Continuous bool
	Silent     bool
	Leads      bool   // the statement reads other streams anew for each entry, as with a tail
	Columns    []bool // as in ScanSpec
}
