package query

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/walle-log/walle/internal/usertext"
	"github.com/walle-log/walle/pgfront/sql"
)

// Statement is the text of one Query message.
type Statement struct {
	Text string
	File string // "" if it is from the command line
	Line int    // the line of the file at which Text begins
}

// Place returns a prefix for the messages about a statement: "FILE:LINE: ", or "".
func (s Statement) Place() string {
	if s.File == "" {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", s.File, s.Line)
}

// locate adds to an error the line that the error points to, or else the statement's first line.
func (s Statement) locate(err error) error {
	if refused, ok := errors.AsType[*pgconn.PgError](err); ok && refused.Position > 0 {
		characters := []rune(s.Text)
		s.Line += lineBreaks(string(characters[:min(int(refused.Position)-1, len(characters))]))
	}
	return fmt.Errorf("%s%w", s.Place(), err)
}

func lineBreaks(text string) int {
	return strings.Count(text, "\n") + strings.Count(text, "\r") - strings.Count(text, "\r\n")
}

// scriptMax limits the size of a file, which is checked as a whole before any of it runs.
const scriptMax = 64 << 20

// ReadScript returns the statements of a file in UTF-8 or UTF-16, with any line endings. name is for messages.
func ReadScript(name string, file io.Reader) (statements []Statement, err error) {
	text, err := readText(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	split, err := sql.Split(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	line, counted := 1, 0
	for _, tokens := range split {
		for _, t := range tokens {
			if err := checkToken(text[t.Start:t.End], t.Bare); err != nil {
				return nil, fmt.Errorf("%s:%d: %w; nothing was run", name, 1+lineBreaks(text[:t.Start]), err)
			}
		}
		start, end := tokens[0].Start, tokens[len(tokens)-1].End
		line, counted = line+lineBreaks(text[counted:start]), start
		valid := strings.ToValidUTF8(text[start:end], "?") // by now, only comments can have such bytes
		statements = append(statements, Statement{Text: valid, File: name, Line: line})
	}
	return statements, nil
}

func readText(file io.Reader) (string, error) {
	text, err := usertext.ReadAll(file, scriptMax)
	if errors.Is(err, usertext.ErrTooLong) {
		err = errors.New("the file has more than 64 MiB; use walle load for data, or psql: walle sql -- -f FILE")
	}
	return text, err
}

// checkToken refuses what the server would misread. To SQL, every character beyond ASCII is a letter, so a no-break
// space or a typographic quote from a word processor would silently become part of a name.
func checkToken(token string, bare bool) error {
	switch {
	case !utf8.ValidString(token):
		return fmt.Errorf("%.40q is not valid UTF-8: save the file as UTF-8", token)
	case !bare:
		return nil
	case token == `\`:
		return errors.New("backslash commands and the data of COPY need psql: walle sql -- -v ON_ERROR_STOP=1 -f FILE")
	}
	for _, r := range token {
		if r < utf8.RuneSelf {
			continue
		}
		if unicode.In(r, unicode.Z, unicode.Cf) {
			return fmt.Errorf("%.40q has the invisible character %U: replace it by a plain space", token, r)
		}
		if unicode.Is(unicode.Quotation_Mark, r) {
			return fmt.Errorf("%.40q has the typographic quote %c: replace it by ' or \"", token, r)
		}
	}
	return nil
}
