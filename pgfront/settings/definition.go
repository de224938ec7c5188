package settings

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// definition is a parameter that SET, SHOW and current_setting know.
type definition struct {
	name     string // as SHOW ALL and ParameterStatus print it
	value    string // the default, as SHOW prints it
	context  string // says which role may change the parameter, and when, as in pg_settings
	kind     settingKind
	unit     string  // the unit of a numeric parameter, as in pg_settings
	min, max float64 // the range of a number, in its unit
	enum     []string
	works    bool // the parameter has an effect in WALLE, or reports something
	unlisted bool // SHOW ALL and pg_settings leave it out
	secret   bool // only roles that have pg_read_all_settings see it
	own      bool // a custom parameter, which has no value until it is SET
	quota    bool // only ALTER ROLE … SET can change it
	check    func(string) (string, error)
	category string // its category in pg_settings
	text     string // its description
}

// settingKind is the type of a parameter, as pg_settings names it.
type settingKind string

const (
	settingString  settingKind = "string"
	settingBool    settingKind = "bool"
	settingInteger settingKind = "integer"
	settingReal    settingKind = "real"
	settingEnum    settingKind = "enum"
)

// Contexts of settings.
const (
	contextUser     = "user"
	contextInternal = "internal"
)

// oldNames are settings that PostgreSQL has renamed.
var oldNames = map[string]string{"sort_mem": "work_mem", "vacuum_mem": "maintenance_work_mem"}

// keyOf returns the name under which the table has a parameter.
func keyOf(name string) string {
	name = strings.ToLower(name)
	return cmp.Or(oldNames[name], name)
}

// SameParameter reports whether two names mean the same parameter.
func SameParameter(a, b string) bool { return keyOf(a) == keyOf(b) }

// find looks a parameter up, ignoring case. An unknown name with a dot is a custom parameter, unless it starts with
// "walle.".
func (t *Table) find(name string) (*definition, error) {
	name = keyOf(name)
	d := t.byName[name]
	switch {
	case d != nil:
		return d, nil
	case !strings.Contains(name, ".") || strings.HasPrefix(name, "walle."):
		return nil, errNoSetting(name)
	case !ownName.MatchString(name):
		return nil, &pgerror.Error{
			Code:    pgerrcode.InvalidName,
			Message: fmt.Sprintf("invalid configuration parameter name \"%s\"", name),
			Detail:  "Custom parameter names must be two or more simple identifiers separated by dots.",
		}
	}
	return &definition{name: name, context: contextUser, kind: settingString, unlisted: true, own: true}, nil
}

func errNoSetting(name string) error {
	return pgerror.Newf(pgerrcode.UndefinedObject, "unrecognized configuration parameter \"%s\"", name)
}

// ownName matches the names that PostgreSQL allows for custom parameters.
var ownName = regexp.MustCompile(`^[a-z_\x80-\x{10ffff}][a-z0-9_$\x80-\x{10ffff}]*(\.[a-z_\x80-\x{10ffff}][a-z0-9_$\x80-\x{10ffff}]*)+$`)

// errFixed returns the error for a parameter that no session may change.
func errFixed(d *definition) error {
	message := "parameter \"%s\" cannot be changed"
	switch d.context {
	case "postmaster":
		message += " without restarting the server"
	case "sighup":
		message += " now"
	case "backend", "superuser-backend":
		message = "parameter \"%s\" cannot be set after connection start"
	}
	return &pgerror.Error{Code: pgerrcode.CantChangeRuntimeParam, Message: fmt.Sprintf(message, d.name)}
}

// changeable returns an error if no session may change d. atStart means that the change is made at login.
func (d *definition) changeable(atStart bool) error {
	switch d.context {
	case contextUser, "superuser":
		return nil
	case "backend", "superuser-backend":
		if atStart {
			return nil
		}
	}
	return errFixed(d)
}

// setsRole reports whether d determines the role that the session acts as.
func (d *definition) setsRole() bool { return d.name == "role" || d.name == "session_authorization" }

// forSuperusers reports whether only a superuser may change d.
func (d *definition) forSuperusers() bool { return strings.HasPrefix(d.context, "superuser") }

// parse checks a text as a value for d, and returns the value in the form that SHOW prints.
func (d *definition) parse(text string) (string, error) {
	if d.check != nil {
		return d.check(text)
	}
	switch d.kind {
	case settingBool:
		on, ok := ParseBool(text)
		if !ok {
			return "", &pgerror.Error{
				Code:    pgerrcode.InvalidParameterValue,
				Message: fmt.Sprintf("parameter \"%s\" requires a Boolean value", d.name),
			}
		}
		return OnOff(on), nil
	case settingInteger, settingReal:
		return d.parseNumber(text)
	case settingEnum:
		return d.parseChoice(text)
	}
	return text, nil
}

func (d *definition) invalid(text, hint string) error {
	return &pgerror.Error{
		Code:    pgerrcode.InvalidParameterValue,
		Message: fmt.Sprintf("invalid value for parameter \"%s\": \"%s\"", d.name, text),
		Hint:    hint,
	}
}

// hiddenChoices are values that some enum parameters accept, but do not list.
var hiddenChoices = map[string]string{
	"true": "on", "yes": "on", "1": "on", "false": "off", "no": "off", "0": "off", "debug": "debug2", "info": "log",
}

func (d *definition) parseChoice(text string) (string, error) {
	word := strings.ToLower(text)
	for _, known := range []string{word, hiddenChoices[word]} {
		if slices.Contains(d.enum, known) {
			return known, nil
		}
	}
	return "", d.invalid(text, "Available values: "+strings.Join(d.enum, ", ")+".")
}

// ParseBool reads a boolean as PostgreSQL's settings do, so it also accepts a prefix of a word.
func ParseBool(text string) (value, ok bool) {
	word := strings.ToLower(strings.TrimSpace(text))
	switch word {
	case "1", "on":
		return true, true
	case "0", "of", "off":
		return false, true
	case "", "o":
		return false, false
	}
	for _, w := range []string{"true", "yes"} {
		if strings.HasPrefix(w, word) {
			return true, true
		}
	}
	return false, strings.HasPrefix("false", word) || strings.HasPrefix("no", word)
}

// OnOff prints a boolean as SHOW does.
func OnOff(b bool) string {
	if b {
		return "on"
	}
	return "off"
}

// checkEncoding finds PostgreSQL's name of an encoding.
func checkEncoding(text string) (string, error) {
	e, err := datum.ClientEncoding(text)
	if err != nil {
		return "", err
	}
	return e.Name, nil
}

func checkTimeZone(text string) (string, error) {
	switch strings.ToLower(text) {
	case "utc", "local", "default":
		return "UTC", nil
	}
	zone, err := datum.SettingZone(text)
	if err != nil {
		return "", &pgerror.Error{
			Code:    pgerrcode.InvalidParameterValue,
			Message: fmt.Sprintf("invalid value for parameter \"TimeZone\": \"%s\"", text),
		}
	}
	return zone.String(), nil
}

// checkDateStyle parses a DateStyle, which consists of an output format and a field order. Either may come first, and
// an omitted part gets its default.
func checkDateStyle(text string) (string, error) {
	format, order := "ISO", "MDY"
	for word := range strings.SplitSeq(text, ",") {
		switch w := strings.ToLower(strings.TrimSpace(word)); w {
		case "iso":
			format = "ISO"
		case "sql":
			format = "SQL"
		case "postgres":
			format = "Postgres"
		case "german":
			format = "German"
			order = "DMY"
		case "mdy", "us", "noneuro", "noneuropean":
			order = "MDY"
		case "dmy", "euro", "european":
			order = "DMY"
		case "ymd":
			order = "YMD"
		default:
			return "", &pgerror.Error{
				Code:    pgerrcode.InvalidParameterValue,
				Message: fmt.Sprintf("invalid value for parameter \"DateStyle\": \"%s\"", text),
				Detail:  fmt.Sprintf("Unrecognized key word: \"%s\".", w),
			}
		}
	}
	return format + ", " + order, nil
}

// only returns the check for a boolean parameter that supports just one value, because the other value would change the
// meaning of statements.
func only(name, position string) func(string) (string, error) {
	return func(text string) (string, error) {
		if on, ok := ParseBool(text); ok && OnOff(on) == position {
			return position, nil
		}
		return "", pgerror.Newf(pgerrcode.FeatureNotSupported, "%s can only be %s", name, position)
	}
}

// oneOf returns the check for a parameter whose value must be one of a few known names.
func oneOf(name, kind string, known []string) func(string) (string, error) {
	return func(text string) (string, error) {
		if slices.Contains(known, text) {
			return text, nil
		}
		return "", &pgerror.Error{
			Code:    pgerrcode.InvalidParameterValue,
			Message: fmt.Sprintf("invalid value for parameter \"%s\": \"%s\"", name, text),
			Detail:  fmt.Sprintf("%s \"%s\" does not exist.", kind, text),
		}
	}
}
