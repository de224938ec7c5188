package logical

import (
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
	"github.com/walle-log/walle/replication"
)

// The names of the output plugins.
const (
	PgOutput     = "pgoutput"
	TestDecoding = "test_decoding"
)

// Plugin is an output plugin with its options. The methods that take buf append one message to it.
type Plugin interface {
	// Publication is the stream that the options name; "" if they name none.
	Publication() string
	// Binary reports whether the messages may contain binary data.
	Binary() bool

	// describe appends the message that describes a table. It appends nothing if the plugin has no such message.
	describe(buf []byte, t *Table) ([]byte, error)
	begin(buf []byte, last replication.EntryID, commitTime int64) []byte
	insert(buf []byte, t *Table, row []datum.Value) ([]byte, error)
	commit(buf []byte, last *replication.Entry) []byte
	// commitSpan returns the position at which an entry's commit message is sent, and that message's maximum length:
	// see sum.go. Any goroutine may call it.
	commitSpan(replication.EntryID) (at, length LSN)
}

// CheckPlugin returns an error unless there is a plugin of that name.
func CheckPlugin(name string) error {
	if name == PgOutput || name == TestDecoding {
		return nil
	}
	return pgerror.Newf(pgerrcode.UndefinedObject, "output plugin \"%s\" does not exist", name).
		WithHint("The plugins are pgoutput and test_decoding.")
}

// NewPlugin reads the options of a plugin. It writes values with codec.
func NewPlugin(name string, options []Option, codec *datum.Codec) (Plugin, error) {
	if err := CheckPlugin(name); err != nil {
		return nil, err
	}
	known := pgOutputOptions
	if name == TestDecoding {
		known = testDecodingOptions
	}
	for i, o := range options {
		if !slices.Contains(known, o.Name) {
			return nil, pgerror.Newf(pgerrcode.InvalidParameterValue, "unrecognized %s option: %s", name, o.Name).
				WithHint("The options are: %s.", strings.Join(known, ", "))
		}
		if slices.ContainsFunc(options[:i], func(earlier Option) bool { return earlier.Name == o.Name }) {
			return nil, pgerror.Newf(pgerrcode.SyntaxError, "conflicting or redundant options").
				WithHint("Give the option %s once.", o.Name)
		}
	}
	if name == TestDecoding {
		return newTestDecoding(options, codec)
	}
	return newPgOutput(options, codec)
}

// flag reads a Boolean option. An option without a value is true.
func (o Option) flag() (bool, error) {
	switch strings.ToLower(o.Value) {
	case "", "on", "yes":
		return true, nil
	case "off", "no":
		return false, nil
	}
	on, err := strconv.ParseBool(o.Value)
	if err != nil {
		return false, errValue(o).WithHint("The values are true and false.")
	}
	return on, nil
}

// publication reads the option publication_names.
func (o Option) publication() (string, error) {
	p := &parser{rest: o.Value}
	p.advance()
	var names []string
	for more := true; more; more = p.maybe(",") {
		names = append(names, p.name())
	}
	if p.err != nil || p.next.kind != end || slices.Contains(names, "") {
		return "", errValue(o).WithHint("Give the name of a stream, in double quotes if SQL would need them.")
	}
	return OnePublication(names)
}

// OnePublication returns the name that a subscriber has listed, or an error if it has listed several.
func OnePublication(names []string) (string, error) {
	if slices.ContainsFunc(names, func(name string) bool { return name != names[0] }) {
		return "", pgerror.Unsupported("a subscription to more than one publication").
			WithDetail("Each stream is a publication, and two streams have no common order.").
			WithHint("Create one subscription for each stream.")
	}
	return names[0], nil
}

func errValue(o Option) *pgerror.Error {
	return pgerror.Newf(pgerrcode.InvalidParameterValue, "invalid value for option \"%s\": \"%s\"", o.Name, o.Value)
}
