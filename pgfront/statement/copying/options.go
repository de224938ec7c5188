package copying

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/query/copyformat"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// copyOptions holds the options of COPY while they are being parsed.
type copyOptions struct{ copyformat.Options }

// readCopyOptions reads WITH (…), whose defaults depend on the format.
func readCopyOptions(stmt *sql.Copy) (copyformat.Options, error) {
	var o copyOptions
	given := make(map[string]bool)
	for _, opt := range stmt.Options {
		if given[opt.Name] {
			return o.Options, &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "conflicting or redundant options", Position: stmt.Position(opt.Location)}
		}
		given[opt.Name] = true
		if opt.Name != "format" {
			continue
		}
		if opt.Kind == sql.OptionBool {
			return o.Options, errNoParameter(opt)
		}
		switch opt.Value {
		case "text":
		case "csv":
			o.Format = copyformat.CSV
		case "binary":
			o.Format = copyformat.Binary
		case "lines":
			o.Format = copyformat.Lines
		default:
			return o.Options, sql.OptionError(stmt, opt, fmt.Sprintf("COPY format \"%s\" not recognized", opt.Value))
		}
	}
	o.Delimiter, o.Null = '\t', `\N`
	if o.Format == copyformat.CSV {
		o.Delimiter, o.Null, o.Quote = ',', "", '"'
	}
	for _, opt := range stmt.Options {
		if err := o.read(stmt, opt); err != nil {
			return o.Options, err
		}
	}
	if o.Escape == 0 {
		o.Escape = o.Quote
	}
	return o.Options, o.check()
}

func errNoParameter(opt sql.Option) error {
	return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: opt.Name + " requires a parameter"}
}

// read parses one option.
func (o *copyOptions) read(stmt *sql.Copy, opt sql.Option) (err error) {
	switch opt.Name {
	case "delimiter", "null", "quote", "escape", "encoding":
		if opt.Kind == sql.OptionBool {
			return errNoParameter(opt)
		}
	}
	switch opt.Name {
	case "format":
	case "freeze":
		if _, ok := settings.ParseBool(opt.Value); !ok {
			return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "freeze requires a Boolean value"}
		}
	case "encoding":
		return o.readEncoding(stmt, opt)
	case "delimiter":
		if mode := o.Format.Undelimited(); mode != "" {
			return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "cannot specify DELIMITER in " + mode + " mode"}
		}
		o.Delimiter, err = oneByte(opt)
	case "null":
		if mode := o.Format.Undelimited(); mode != "" {
			return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "cannot specify NULL in " + mode + " mode"}
		}
		o.Null = opt.Value
	case "header":
		on, ok := settings.ParseBool(opt.Value)
		o.Match = strings.EqualFold(opt.Value, "match")
		switch {
		case o.Match && !stmt.From:
			return &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "cannot use \"" + opt.Value + "\" with HEADER in COPY TO"}
		case o.Match:
			on = true
		case !ok:
			return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "header requires a Boolean value or \"match\""}
		}
		if mode := o.Format.Undelimited(); on && mode != "" {
			return &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "cannot specify HEADER in " + mode + " mode"}
		}
		o.Header = on
	case "quote":
		o.Quote, err = o.csvByte(opt)
	case "escape":
		o.Escape, err = o.csvByte(opt)
	case "force_quote":
		return o.readForceQuote(stmt, opt)
	case "force_not_null":
		o.ForceNotNull, err = o.columnsFrom(stmt, opt, "force not null")
	case "force_null":
		o.ForceNull, err = o.columnsFrom(stmt, opt, "force null")
	default:
		return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: fmt.Sprintf("option \"%s\" not recognized", opt.Name), Position: stmt.Position(opt.Location)}
	}
	return err
}

func (o *copyOptions) readForceQuote(stmt *sql.Copy, opt sql.Option) (err error) {
	if o.ForceAll = opt.Kind == sql.OptionStar; o.ForceAll {
		opt.Kind = sql.OptionList
	}
	o.ForceQuote, err = o.columnsOf(stmt, opt, "force quote")
	if err == nil && stmt.From {
		return &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "COPY force quote only available using COPY TO"}
	}
	return err
}

// columnsFrom reads an option with a list of columns that is valid only in COPY FROM.
func (o *copyOptions) columnsFrom(stmt *sql.Copy, opt sql.Option, name string) (map[string]bool, error) {
	columns, err := o.columnsOf(stmt, opt, name)
	if err == nil && !stmt.From {
		return nil, &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: fmt.Sprintf("COPY %s only available using COPY FROM", name)}
	}
	return columns, err
}

// columnsOf reads an option with a list of columns. Only the format csv has such options.
func (o *copyOptions) columnsOf(stmt *sql.Copy, opt sql.Option, name string) (map[string]bool, error) {
	switch {
	case opt.Kind != sql.OptionList:
		return nil, sql.OptionError(stmt, opt, fmt.Sprintf("argument to option \"%s\" must be a list of column names", opt.Name))
	case o.Format != copyformat.CSV:
		return nil, &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: fmt.Sprintf("COPY %s available only in CSV mode", name)}
	}
	columns := make(map[string]bool)
	for _, name := range opt.List {
		columns[name] = true
	}
	return columns, nil
}

// csvByte reads an option whose value is a single byte, and that is valid only for the format csv.
func (o *copyOptions) csvByte(opt sql.Option) (byte, error) {
	if o.Format != copyformat.CSV {
		return 0, &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: fmt.Sprintf("COPY %s available only in CSV mode", opt.Name)}
	}
	return oneByte(opt)
}

func oneByte(opt sql.Option) (byte, error) {
	if len(opt.Value) != 1 {
		return 0, &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: fmt.Sprintf("COPY %s must be a single one-byte character", opt.Name)}
	}
	return opt.Value[0], nil
}

// check returns an error if the options would make the data ambiguous, such as a delimiter that is a newline.
func (o *copyOptions) check() error {
	delimiter := string(o.Delimiter)
	switch {
	case o.Format == copyformat.Binary:
	case strings.ContainsAny(delimiter, "\r\n"):
		return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "COPY delimiter cannot be newline or carriage return"}
	case strings.ContainsAny(o.Null, "\r\n"):
		return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "COPY null representation cannot use newline or carriage return"}
	case o.Format == copyformat.Text && strings.ContainsAny(delimiter, `\.abcdefghijklmnopqrstuvwxyz0123456789`):
		return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: fmt.Sprintf("COPY delimiter cannot be \"%s\"", delimiter)}
	case o.Format == copyformat.CSV && o.Delimiter == o.Quote:
		return &pgerror.Error{Code: pgerrcode.InvalidParameterValue, Message: "COPY delimiter and quote must be different"}
	case strings.Contains(o.Null, delimiter):
		return &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "COPY delimiter must not appear in the NULL specification"}
	case o.Format == copyformat.CSV && strings.IndexByte(o.Null, o.Quote) >= 0:
		return &pgerror.Error{Code: pgerrcode.FeatureNotSupported, Message: "CSV quote character must not appear in the NULL specification"}
	}
	return nil
}

// readEncoding reads the option ENCODING.
func (o *copyOptions) readEncoding(stmt *sql.Copy, opt sql.Option) (err error) {
	if o.Format == copyformat.Lines {
		return &pgerror.Error{Code: pgerrcode.SyntaxError, Message: "cannot specify ENCODING in LINES mode", Detail: "Lines are copied byte for byte."}
	}
	if o.Encoding = datum.FindEncoding(opt.Value); o.Encoding == nil {
		return sql.OptionError(stmt, opt, "argument to option \"encoding\" must be a valid encoding name")
	}
	if stmt.From {
		_, err = o.Encoding.Decode(nil)
	} else {
		_, err = o.Encoding.Encode(nil)
	}
	return err
}
