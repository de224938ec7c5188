package tochar

import (
	"errors"
	"testing"
	"time"

	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgerror"
)

// The expected answers are those of PostgreSQL 15.

// answer is a result, or the SQLSTATE of its error.
func answer(result string, err error) string {
	if e, ok := errors.AsType[*pgerror.Error](err); ok {
		return "error " + e.Code
	}
	if err != nil {
		return err.Error()
	}
	return result
}

var codec = datum.NewCodec(datum.DefaultStyle(), nil)

// TestFormatTimestamp fails if a keyword or a modifier of a template prints the wrong part of a timestamp.
func TestFormatTimestamp(t *testing.T) {
	for _, c := range []struct{ value, template, want string }{
		{"2024-02-29 13:05:09.123456", "YYYY-MM-DD HH24:MI:SS.US", "2024-02-29 13:05:09.123456"},
		{"2024-02-29 13:05:09.123456", "HH12 AM a.m. MS FF2", "01 PM p.m. 123 12"},
		{"2024-02-29 13:05:09.123456", "Day|DAY|dy|FMDay", "Thursday |THURSDAY |thu|Thursday"},
		{"2024-02-29 13:05:09.123456", "Month|MON|FMmonth", "February |FEB|february"},
		{"2024-02-29 13:05:09.123456", "DDD D ID W WW Q CC", "060 5 4 5 09 1 21"},
		{"2024-02-29 13:05:09.123456", "Y,YYY YYY YY Y", "2,024 024 24 4"},
		{"2024-02-29 13:05:09.123456", "DDth DDTH RM J SSSS", "29th 29TH II   2460370 47109"},
		{"2024-02-29 13:05:09.123456", `"Day" DD \"`, `Day 29 "`},
		{"2021-01-03", "IYYY-IW-ID IDDD", "2020-53-7 371"},
		{"0044-03-15 BC", "YYYY BC b.c. CC", "0044 BC b.c. -01"},
		{"2000-01-01", "HH12:MI PM CC", "12:00 AM 20"},
		{"2023-11-12", "DDth MMth FMDDDth", "12th 11th 316th"},
	} {
		v, err := codec.ParseText(datum.TimestampOID, c.value)
		if err != nil {
			t.Fatal(err)
		}
		if got := answer(NewTime(c.template).Format(MomentOf(v.Micros()))); got != c.want {
			t.Errorf("%s as %s: %q, want %q", c.value, c.template, got, c.want)
		}
	}
}

// TestFormatInterval fails if an interval is printed like a date: its hours have no limit, and it has no weekday.
func TestFormatInterval(t *testing.T) {
	for _, c := range []struct{ value, template, want string }{
		{"1 year 14 months 3 days", "YYYY MM DD", "0002 02 03"},
		{"100 hours 5 minutes", "HH24:MI HH12 SSSS", "100:05 04 360300"},
		{"-90 minutes", "HH24:MI", "-01:-30"},
		{"1.5 seconds", "SS.MS", "01.500"},
		{"1 day", "Day", "error 22007"},
	} {
		v, err := codec.ParseText(datum.IntervalOID, c.value)
		if err != nil {
			t.Fatal(err)
		}
		if got := answer(NewTime(c.template).Format(MomentOfInterval(v.Interval()))); got != c.want {
			t.Errorf("%s as %s: %q, want %q", c.value, c.template, got, c.want)
		}
	}
}

// TestParseTime fails if a text is read as another moment, or a wrong one is accepted.
func TestParseTime(t *testing.T) {
	for _, c := range []struct{ text, template, want string }{
		{"2024-02-29 13:05:09", "YYYY-MM-DD HH24:MI:SS", "2024-02-29 13:05:09.000"},
		{"20240229", "YYYYMMDD", "2024-02-29 00:00:00.000"},
		{"5 dec 69", "DD Mon YY", "2069-12-05 00:00:00.000"},
		{"5 December 70", "DD Month YY", "1970-12-05 00:00:00.000"},
		{"2024/2/9  1:05 pm", "YYYY-MM-DD HH12:MI am", "2024-02-09 13:05:00.000"},
		{"2020 12:00 AM", "YYYY HH:MI AM", "2020-01-01 00:00:00.000"},
		{"2024 060", "YYYY DDD", "2024-02-29 00:00:00.000"},
		{"2020-53-7", "IYYY-IW-ID", "2021-01-03 00:00:00.000"},
		{"2460370", "J", "2024-02-29 00:00:00.000"},
		{"2024 9.12", "YYYY SS.MS", "2024-01-01 00:00:09.120"},
		{"2024 10:00 -03:30", "YYYY HH24:MI TZH:TZM", "2024-01-01 13:30:00.000"},
		{"2023-02-29", "YYYY-MM-DD", "error 22008"},
		{"2024-13-01", "YYYY-MM-DD", "error 22008"},
		{"2024 13 PM", "YYYY HH12 AM", "error 22007"},
		{"2024-xx", "YYYY-MM", "error 22007"},
		{"2024 2023", "YYYY YYYY", "error 22007"},
		{"2024 10 05", "IYYY IW MM", "error 22007"},
		{"2024 Foo", "YYYY Mon", "error 22007"},
		{"99999999999", "YYYY", "error 22008"},
	} {
		r, err := ParseTime(c.text, c.template)
		at := time.Date(2000, 1, 1+int(r.Days), 0, 0, -r.Offset, int(r.Micros)*1000, time.UTC)
		if got := answer(at.Format("2006-01-02 15:04:05.000"), err); got != c.want {
			t.Errorf("%s by %s: %q, want %q", c.text, c.template, got, c.want)
		}
	}
}
