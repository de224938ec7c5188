package stream

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

// Moment is the value of a flag: a time, or how long ago it was.
type Moment struct {
	text string
	at   time.Time // zero if text is an interval
}

var (
	interval = regexp.MustCompile(`^(\d+(\.\d+)? ?(ms|s|m|min|h|d|w|(second|minute|hour|day|week)s?) ?)+$`)
	unitName = regexp.MustCompile(`[a-z]+`)
)

// Set parses the flag. A time without a zone is local.
func (m *Moment) Set(text string) error {
	*m = (Moment{text: text})
	if interval.MatchString(text) {
		return nil
	}
	text = strings.Replace(text, " ", "T", 1)
	for _, layout := range []string{
		time.RFC3339, "2006-01-02T15:04:05Z07", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly,
	} {
		if at, err := time.ParseInLocation(layout, text, time.Local); err == nil {
			m.at = at
			return nil
		}
	}
	return errors.New(`expected a duration such as 90s, 15m or 7d, or a time such as "2026-03-01 14:30"`)
}

func (m *Moment) String() string { return m.text }

// Type names the value in the help.
func (m *Moment) Type() string { return "time" }

// IsSet reports whether the flag was given.
func (m *Moment) IsSet() bool { return m.text != "" }

// MaybeAgo returns SQL for the time that lies a duration back, if text is a duration such as 15m or 7d.
func MaybeAgo(text string) (sql string, ok bool) {
	spaced := unitName.ReplaceAllString(text, "$0 ") // SQL needs a space in 1h30m
	return "now() - " + Literal(spaced) + "::interval", interval.MatchString(text)
}

// SQL returns the time as a constant. An interval counts back from the node's clock, which also stamps the entries.
func (m *Moment) SQL(ctx context.Context, conn *pgx.Conn) (string, error) {
	at := m.at
	if ago, ok := MaybeAgo(m.text); ok {
		if err := conn.QueryRow(ctx, "SELECT "+ago).Scan(&at); err != nil {
			return "", err
		}
	}
	return Literal(at.UTC().Format(time.RFC3339Nano)) + "::timestamptz", nil
}
