package load

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/walle-log/walle/cmd/walle/load/table"
	"github.com/walle-log/walle/query/datum"
)

// tableFlags are the flags for a stream with columns.
type tableFlags struct {
	table.Options
	set    *pflag.FlagSet
	create bool
	shared bool
	key    string

	skipExisting bool

	format, encoding, delimiter, names, decimal, dateOrder, totals, escapes string
}

func (t *tableFlags) register(all *pflag.FlagSet) {
	f := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.BoolVar(&t.create, "create", false, "create the stream if it does not exist, with a column for each field")
	f.StringVar(&t.key, "key", "", "the `column` that --create makes the stream's key")
	f.BoolVar(&t.shared, "shared", false, "let --create make a shared stream, to which any number of sessions can append")
	f.StringVar(&t.format, "format", "", "csv, tsv, json, jsonl, or lines if each line is a value (default: detected)")
	f.StringVar(&t.encoding, "encoding", "", "`name` of the files' encoding, such as WIN1252 (default: UTF-8 or UTF-16)")
	f.StringVar(&t.delimiter, "delimiter", "", "the `character` between fields (default: detected)")
	f.BoolVar(&t.NoQuotes, "no-quotes", false, "read quotes as part of the values")
	f.BoolVar(&t.Quotes, "quotes", false, "trust that every value has the quotes that it needs, and no others")
	f.BoolVar(&t.KeepEmpty, "keep-empty", false, "append a row of nulls for a line whose fields are all empty")
	f.IntVar(&t.HeaderLine, "header-line", 0, "the `number` of the line that names the fields (default: detected)")
	f.StringVar(&t.names, "columns", "", "`names` of the fields, separated by commas, if the files have no header")
	f.StringArrayVar(&t.Null, "null", nil, "a `text` that stands for null, beside an empty field; can be repeated")
	f.BoolVar(&t.IgnoreUnknown, "ignore-unknown", false, "leave out fields for which the stream has no column")
	f.BoolVar(&t.skipExisting, "skip-existing", false, "leave out rows whose unique key is in the stream already")
	f.BoolVar(&t.AnyOrder, "any-order", false, "append exported entries even if the newest comes first")
	f.StringVar(&t.decimal, "decimal", "", "the decimal `separator`: point or comma (default: detected)")
	f.StringVar(&t.dateOrder, "date-order", "",
		"the `order` of day, month and year: dmy, mdy or ymd (default: detected)")
	f.IntVar(&t.YearsFrom, "years-from", 0, "the earliest `year` that two digits stand for, such as 1930")
	f.StringVar(&t.totals, "totals", "", "`what` to do with rows of totals: skip or keep")
	f.StringVar(&t.escapes, "escapes", "", "the `kind` of escapes: copy for the text format of COPY, or none")
	t.set = f
	all.AddFlagSet(f)
}

// given returns the name of a flag that the user has given and that needs a stream with columns, or "".
func (t *tableFlags) given() (name string) {
	t.set.VisitAll(func(f *pflag.Flag) {
		if f.Changed && !(f.Name == "format" && t.Format == table.Lines) {
			name = cmp.Or(name, "--"+f.Name)
		}
	})
	return name
}

// read checks the flags, and completes the options.
func (t *tableFlags) read() error {
	err := errors.Join(
		choose(&t.Format, "--format", t.format, map[string]table.Format{
			"csv": table.Delimited, "tsv": table.Delimited, "json": table.JSON, "jsonl": table.JSONLines, "lines": table.Lines}),
		choose(&t.Decimal, "--decimal", t.decimal, map[string]table.Notations{
			"point": table.DecimalPoint, "comma": table.DecimalComma}),
		choose(&t.DateOrder, "--date-order", t.dateOrder, map[string]table.Notations{
			"dmy": table.DayFirst, "mdy": table.MonthFirst, "ymd": table.YearFirst}),
		choose(&t.Totals, "--totals", t.totals, map[string]table.Totals{"skip": table.SkipTotals, "keep": table.KeepTotals}),
		choose(&t.Escapes, "--escapes", t.escapes, map[string]table.Escapes{"copy": table.CopyEscapes, "none": table.NoEscapes}),
		t.readDelimiter(), t.readNames())
	t.CSV = strings.EqualFold(t.format, "csv")
	if t.encoding != "" {
		if t.Encoding = datum.FindEncoding(t.encoding); t.Encoding == nil {
			return fmt.Errorf("--encoding: %q is none of PostgreSQL's encodings. UTF-16 needs no flag", t.encoding)
		}
	}
	switch {
	case t.set.Changed("header-line") && t.HeaderLine < 1:
		return errors.New("--header-line: the first line is 1")
	case t.set.Changed("years-from") && (t.YearsFrom < 1000 || t.YearsFrom > 9900):
		return errors.New("--years-from: give a year of four digits")
	case t.key != "" && !t.create:
		return errors.New("--key needs --create")
	case t.shared && !t.create:
		return errors.New("--shared needs --create")
	case t.Quotes && t.NoQuotes:
		return errors.New("--quotes and --no-quotes exclude each other")
	}
	return err
}

func choose[T any](to *T, flag, given string, choices map[string]T) error {
	chosen, ok := choices[strings.ToLower(given)]
	if !ok && given != "" {
		return fmt.Errorf("%s: %q is none of %s", flag, given, strings.Join(slices.Sorted(maps.Keys(choices)), ", "))
	}
	*to = chosen
	return nil
}

func (t *tableFlags) readDelimiter() error {
	switch d := t.delimiter; {
	case d == `\t` || d == "tab" || d == "" && strings.EqualFold(t.format, "tsv"):
		t.Delimiter = '\t'
	case len(d) == 1 && d[0] < 0x80 && !strings.ContainsAny(d, "\"\r\n"):
		t.Delimiter = d[0]
	case d != "":
		return fmt.Errorf("--delimiter: %q is not a character of ASCII that can separate fields", d)
	}
	return nil
}

func (t *tableFlags) readNames() (err error) {
	if t.names == "" {
		return nil
	}
	if t.Names, err = csv.NewReader(strings.NewReader(t.names)).Read(); err != nil {
		return fmt.Errorf("--columns: %w", err)
	}
	for i, name := range t.Names {
		t.Names[i] = strings.TrimSpace(name)
	}
	return nil
}
