// Package password turns passwords into SCRAM-SHA-256 verifiers, and parses verifiers. A verifier is enough to check a
// password, but not to log in with. Only verifiers are stored.
//
// To test it: go test ./pgfront/password
package password

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"

	"github.com/xdg-go/scram"
)

// The number of iterations and the length of the salt are the same as in PostgreSQL.
const (
	Iterations = 4096
	saltBytes  = 16
)

// format matches PostgreSQL's format of a verifier: SCRAM-SHA-256$iterations:salt$stored key:server key.
var format = regexp.MustCompile(`^SCRAM-SHA-256\$([0-9]{1,9}):([A-Za-z0-9+/]+=*)\$([A-Za-z0-9+/]{43}=):([A-Za-z0-9+/]{43}=)$`)

// Verifier returns the verifier of a password, with a new salt.
func Verifier(password string) (string, error) {
	salt := make([]byte, saltBytes)
	_, _ = rand.Read(salt) // it never fails
	return verifier(password, salt)
}

func verifier(password string, salt []byte) (string, error) {
	c, err := derive(password, scram.KeyFactors{Salt: string(salt), Iters: Iterations})
	if err != nil {
		return "", err
	}
	b64 := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", c.Iters, b64(salt), b64(c.StoredKey), b64(c.ServerKey)), nil
}

func derive(password string, factors scram.KeyFactors) (scram.StoredCredentials, error) {
	client, err := scram.SHA256.NewClientUnprepped("", Prepare(password), "")
	if err != nil {
		return scram.StoredCredentials{}, err
	}
	return client.GetStoredCredentialsWithError(factors)
}

// MaxIterations bounds the work of Matches. A role can give itself a verifier with any number of iterations.
const MaxIterations = 100_000

// Matches reports whether a password matches a verifier. It returns false if the verifier has more than MaxIterations
// iterations.
func Matches(verifier scram.StoredCredentials, password string) bool {
	if verifier.Iters > MaxIterations {
		return false
	}
	derived, err := derive(password, verifier.KeyFactors)
	return err == nil && hmac.Equal(derived.StoredKey, verifier.StoredKey)
}

// Parse reads a verifier. ok is false if the text is not a verifier.
func Parse(text string) (c scram.StoredCredentials, ok bool) {
	m := format.FindStringSubmatch(text)
	if m == nil {
		return c, false
	}
	iterations, _ := strconv.Atoi(m[1]) // the format has digits only
	var keys [3][]byte
	for i := range keys {
		key, err := base64.StdEncoding.DecodeString(m[i+2])
		if err != nil {
			return c, false
		}
		keys[i] = key
	}
	if iterations < 1 || len(keys[1]) != sha256.Size || len(keys[2]) != sha256.Size {
		return c, false
	}
	return scram.StoredCredentials{KeyFactors: scram.KeyFactors{Salt: string(keys[0]), Iters: iterations}, StoredKey: keys[1], ServerKey: keys[2]}, true
}

// IsEmpty reports whether a text is the empty password, or a verifier of the empty password. psql's command \password
// sends such a verifier if its user types nothing.
func IsEmpty(text string) bool {
	verifier, ok := Parse(text)
	return text == "" || (ok && Matches(verifier, ""))
}

// md5Hash is what PostgreSQL stores for a password with the older method.
var md5Hash = regexp.MustCompile(`^md5[0-9a-f]{32}$`)

// IsMD5 reports whether a text is a hash of the older method, which is not supported.
func IsMD5(text string) bool { return md5Hash.MatchString(text) }
