package builtins

import (
	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/statelog"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// These functions decode the entries that the Go client's Replicate writes.

func commandFunctions() map[string]any {
	return map[string]any{"walle.command(bytea)": commandOf, "walle.command_name(bytea)": commandNameOf}
}

// commandOf is walle.command. It fails for a command that spans entries, since a null would hide that command.
func commandOf(_ *Call, data Value) (Value, error) {
	switch e := statelog.Parse(data.Bytes()); e.Kind {
	case statelog.Command:
		return datum.Bytes(e.Body), nil
	case statelog.FirstPart:
		return Value{}, pgerror.Newf(pgerrcode.FeatureNotSupported, "walle.command cannot return a command that spans several entries").
			WithDetail("The command has more than %d bytes.", statelog.PartBytes).
			WithHint("To leave out the largest commands, write CASE WHEN length(data) <= %d THEN walle.command(data) END.", statelog.PartBytes)
	}
	return Value{}, nil
}

// commandNameOf is walle.command_name.
func commandNameOf(_ *Call, data Value) (Value, error) {
	if name := statelog.Parse(data.Bytes()).Name; name != "" {
		return datum.String(name), nil
	}
	return Value{}, nil
}

// entryAsJSON implements walle.json for a bytea. If the entry holds a complete command, it skips the command's header.
// That is unambiguous, since no JSON text begins like the header.
func entryAsJSON(c *Call, data Value) (Value, error) {
	if e := statelog.Parse(data.Bytes()); e.Kind == statelog.Command {
		data = datum.Bytes(e.Body)
	}
	return jsonOrNull(c, data)
}
