package pgfront

import (
	"fmt"

	"github.com/walle-log/walle/archive"
)

// archiveUse is what a statement has read from the archive.
type archiveUse archive.Use

func (u archiveUse) line() string {
	return fmt.Sprintf("Archive: entries=%d requests=%d bytes=%d", u.Entries, u.Requests, u.Bytes)
}

func (u archiveUse) object() object {
	return object{{"Entries", u.Entries}, {"Requests", u.Requests}, {"Bytes", u.Bytes}}
}
