package pgfront

import (
	"fmt"

	"github.com/walle-log/walle/archive"
)

// archiveUse is what a statement has read from the archive. Entries from the cache cost no requests and no bytes.
type archiveUse struct{ entries, requests, bytes int64 }

func archiveUseOf(t *archive.Traffic) archiveUse {
	return archiveUse{t.Entries.Load(), t.Gets.Load() + t.Lists.Load(), t.BytesRead.Load()}
}

func (u archiveUse) line() string {
	return fmt.Sprintf("Archive: entries=%d requests=%d bytes=%d", u.entries, u.requests, u.bytes)
}

func (u archiveUse) object() object {
	return object{{"Entries", u.entries}, {"Requests", u.requests}, {"Bytes", u.bytes}}
}
