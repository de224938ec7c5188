package installed

import (
	"cmp"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
)

// Versions is an inclusive range of PostgreSQL releases.
type Versions struct {
	oldest, newest version
	major          int // if not 0, no other major version can become valid
}

// Reference returns the server versions that give the recorded answers, and that WALLE can be compared with. The range
// names minor releases, because those also fix answers and add settings.
func Reference() Versions {
	return Versions{oldest: version{15, 18}, newest: version{15, 20}, major: 15}
}

// Supported returns the releases whose programs are tested as clients of WALLE.
func Supported() Versions { return Versions{oldest: version{15, 0}, newest: version{18, anyMinor}} }

func (r Versions) admits(v version) bool {
	if v.compare(r.oldest) < 0 || r.major != 0 && v.major != r.major {
		return false
	}
	return v.compare(r.newest) <= 0 || required()
}

func (r Versions) String() string { return fmt.Sprintf("%v to %v", r.oldest, r.newest) }

type version struct{ major, minor int }

const anyMinor = 9999

func (v version) compare(w version) int {
	return cmp.Or(cmp.Compare(v.major, w.major), cmp.Compare(v.minor, w.minor))
}

func (v version) String() string {
	if v.minor == anyMinor {
		return fmt.Sprintf("%d.x", v.major)
	}
	return fmt.Sprintf("%d.%d", v.major, v.minor)
}

// printedVersion matches "psql (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)" and "postgres (PostgreSQL) 19beta1".
var printedVersion = regexp.MustCompile(`\(PostgreSQL\) (\d+)(?:\.(\d+))?`)

// check returns an error unless the program at path runs, and has one of these versions.
func (r Versions) check(path string) error {
	out, err := exec.Command(path, "--version").CombinedOutput()
	m := printedVersion.FindStringSubmatch(string(out))
	if err != nil || m == nil {
		return fmt.Errorf("%s does not tell its version: %q (%v)", path, out, err)
	}
	var v version
	v.major, _ = strconv.Atoi(m[1]) // the pattern matches only digits
	v.minor, _ = strconv.Atoi(m[2]) // a beta has no minor version, so it gets 0
	if !r.admits(v) {
		return fmt.Errorf("%s is %v, and this test is valid for %v", path, v, r)
	}
	return nil
}
