package client

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// defaultPort is the port of walle start, and of a host in the short form of an address.
const defaultPort = "7432"

// parameters are the parameters of a connection, by libpq's keywords.
//
// pgx parses connection strings too, but it does not return their parameters, and its errors may quote a part of a
// password. The errors in this file never quote the input.
type parameters map[string]string

var (
	keywordForm = regexp.MustCompile(`^\s*(\w+\s*=|$)`)
	keywordPair = regexp.MustCompile(`(?s)^([^\s=]+)\s*=\s*` + // then a quoted value, a bare one, or none
		`(?:'((?:\\.|[^'\\])*)'|((?:\\.|[^\s'\\])(?:\\.|[^\s\\])*)|$)\s*`)
	escaped     = regexp.MustCompile(`(?s)\\(.)`)
	urlParts    = regexp.MustCompile(`(?s)^(?:([^@/:]*)(?::([^@/]*))?@)?([^/?]*)(?:/([^?]*))?(?:\?(.*))?$`)
	hostAndPort = regexp.MustCompile(`^(?:\[([^\]@]+)\]|([^:\[@]*))(?::(\d*))?$`)
	urlScheme   = regexp.MustCompile(`^([\w:+]+)://`)
)

var (
	errKeywords = errors.New(`expected keyword=value pairs; put a value with spaces in single quotes`)
	errURL      = errors.New("expected host:port or postgres://user:password@host:port/database; " +
		"in a password, write @ as %40, / as %2F and % as %25")
)

// parseDSN parses a URL or keyword=value pairs as libpq does, or a URL without its scheme, such as host:port.
func parseDSN(dsn string) (parameters, error) {
	p, err := parseAnyForm(dsn)
	// If only hostaddr is given, use it as the host too, so that the default host does not apply.
	if p["hostaddr"] != "" && p.get("host")+p.get("service") == "" {
		p["host"] = p["hostaddr"]
	}
	return p, err
}

func parseAnyForm(dsn string) (parameters, error) {
	if keywordForm.MatchString(dsn) {
		return parseKeywords(dsn)
	}
	switch scheme := urlScheme.FindStringSubmatch(dsn); {
	case scheme == nil:
		return parseURL(dsn, cmp.Or(os.Getenv("PGPORT"), defaultPort))
	case scheme[1] == "postgres", scheme[1] == "postgresql":
		return parseURL(dsn[len(scheme[0]):], "")
	}
	return nil, errors.New("a URL must begin with postgres://")
}

func parseKeywords(text string) (parameters, error) {
	p := parameters{}
	for text = strings.TrimSpace(text); text != ""; {
		pair := keywordPair.FindStringSubmatch(text)
		if pair == nil {
			return nil, errKeywords
		}
		p.set(pair[1], escaped.ReplaceAllString(pair[2]+pair[3], "$1"))
		text = text[len(pair[0]):]
	}
	return p, nil
}

// parseURL parses what follows the scheme. A host without a port gets the given one.
func parseURL(text, port string) (parameters, error) {
	parts := urlParts.FindStringSubmatch(text)
	user, password, addresses, database, query := parts[1], parts[2], parts[3], parts[4], parts[5]
	hosts, ports, ok := splitAddresses(addresses, port)
	if !ok || strings.Contains(database, "@") { // a password with a slash would end up in the database part
		return nil, errURL
	}
	pairs := [][]string{{"user", user}, {"password", password}, {"host", hosts}, {"port", ports}, {"dbname", database}}
	pairs = slices.DeleteFunc(pairs, func(pair []string) bool { return pair[1] == "" })
	for pair := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		pairs = append(pairs, strings.Split(pair, "="))
	}
	p := parameters{}
	for _, pair := range pairs {
		value, err := url.PathUnescape(pair[len(pair)-1])
		if err != nil || len(pair) != 2 || !keywordName.MatchString(pair[0]) {
			return nil, errURL
		}
		p.set(pair[0], value)
	}
	return p, nil
}

var keywordName = regexp.MustCompile(`^[\w.]+$`)

// splitAddresses turns "a:1,b:2" into "a,b" and "1,2".
func splitAddresses(addresses, port string) (hosts, ports string, ok bool) {
	var hostList, portList []string
	for address := range strings.SplitSeq(addresses, ",") {
		parts := hostAndPort.FindStringSubmatch(strings.TrimSpace(address))
		if parts == nil {
			return "", "", false
		}
		if _, err := strconv.ParseUint(cmp.Or(parts[3], "0"), 10, 16); err != nil {
			return "", "", false
		}
		hostList, portList = append(hostList, parts[1]+parts[2]), append(portList, cmp.Or(parts[3], port))
	}
	return strings.Join(hostList, ","), strings.Join(portList, ","), true
}

// set sets a parameter, which may have one of the other names that libpq or pgx accept.
func (p parameters) set(keyword, value string) {
	switch {
	case keyword == "database":
		p["dbname"] = value
	case keyword == "ssl" && value == "true":
		p["sslmode"] = "require"
	default:
		p[keyword] = value
	}
}

// get returns a parameter, or else the value of its environment variable.
func (p parameters) get(keyword string) string {
	return cmp.Or(p[keyword], os.Getenv(variableOf(keyword)))
}

// variableOf returns libpq's environment variable for one of the keywords that this package sets.
func variableOf(keyword string) string {
	if keyword == "dbname" {
		return "PGDATABASE"
	}
	return "PG" + strings.ToUpper(keyword)
}

// conninfo returns the parameters as keyword=value pairs, including any password.
func (p parameters) conninfo() string {
	var pairs []string
	for _, keyword := range slices.Sorted(maps.Keys(p)) {
		pairs = append(pairs, keyword+"='"+strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(p[keyword])+"'")
	}
	return strings.Join(pairs, " ")
}
