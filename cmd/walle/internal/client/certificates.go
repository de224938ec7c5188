package client

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/walle-log/walle/certs"
)

// certificates returns the connection parameters to add for a directory of walle cert. The node's certificate is
// always verified. The role presents its own certificate if the directory has one, and otherwise needs a password.
func certificates(dir string, given parameters) (parameters, error) {
	if mode := given["sslmode"]; mode == "disable" || mode == "allow" || mode == "prefer" {
		return nil, fmt.Errorf("sslmode=%s in --dsn permits a connection without TLS; leave it out", mode)
	}
	added := parameters{"sslmode": "verify-full", "sslrootcert": filepath.Join(dir, certs.CAFile)}
	if _, err := os.Stat(added["sslrootcert"]); err != nil {
		return nil, err
	}
	roles, err := rolesIn(dir)
	if err != nil {
		return nil, err
	}
	role := given.get("user")
	if role == "" && given.get("service") == "" && len(roles) > 0 {
		if role, err = defaultRole(roles); err != nil {
			return nil, err
		}
		added["user"] = role
	}
	if slices.Contains(roles, role) {
		added["sslcert"] = filepath.Join(dir, certs.File(certs.User, role, "crt"))
		added["sslkey"] = filepath.Join(dir, certs.File(certs.User, role, "key"))
	}
	maps.DeleteFunc(added, func(keyword, _ string) bool { return given[keyword] != "" })
	return added, nil
}

// rolesIn lists the roles that have a certificate in dir.
func rolesIn(dir string) (roles []string, err error) {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		_, name, _ := strings.Cut(strings.TrimSuffix(file.Name(), ".crt"), ".")
		if file.Name() == certs.File(certs.User, name, "crt") {
			roles = append(roles, name)
		}
	}
	return roles, err
}

// defaultRole chooses among the roles that have a certificate, for a command line that names none.
func defaultRole(roles []string) (string, error) {
	switch {
	case len(roles) == 1:
		return roles[0], nil
	case slices.Contains(roles, superuser):
		return superuser, nil
	}
	return "", errors.New("there are certificates for " + strings.Join(roles, ", ") +
		"; name the role with --dsn ROLE@HOST:PORT or PGUSER")
}
