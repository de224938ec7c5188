package pgfront

import (
	"encoding/json"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/pgerror"
)

// noteBackslashes tells the client, once a session, that a JSON text does not
// become a bytea as it stands: there, as in PostgreSQL, \\ is one backslash. What
// was appended cannot be changed, and is then invalid JSON, or has another value.
func (s *session) noteBackslashes(text string) {
	if s.toldOfBackslashes || strings.IndexByte(text, '\\') < 0 || !json.Valid([]byte(text)) {
		return
	}
	s.toldOfBackslashes = true
	s.out.notice("NOTICE", &pgerror.Error{Code: pgerrcode.NonstandardUseOfEscapeCharacter, Message: "backslashes of a JSON text were read as escapes of a bytea",
		Detail: `The type bytea has \\ for one backslash.`,
		Hint:   "To keep a text as it is, append convert_to('…', 'UTF8'), or a parameter that the driver sends as bytea."})
}
