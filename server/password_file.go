package server

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/walle-log/walle/catalog"
	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/internal/usertext"
	"github.com/walle-log/walle/pgfront/password"
)

// readPassword returns the password or the verifier in a file.
func readPassword(file string) (secret string, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	if secret, err = passwordIn(text); err != nil {
		return "", fmt.Errorf("%s %w", file, err)
	}
	return secret, nil
}

// passwordIn returns the only line of a password file. It undoes what editors and Windows shells add, such as a byte
// order mark or a final line break.
func passwordIn(text []byte) (string, error) {
	text, err := io.ReadAll(usertext.NewReader(bytes.NewReader(text)))
	if err != nil {
		return "", err
	}
	text = bytes.TrimSuffix(bytes.TrimSuffix(text, []byte("\n")), []byte("\r"))
	switch {
	case len(text) == 0:
		return "", errors.New("has no password")
	case bytes.ContainsAny(text, "\r\n"):
		return "", errors.New("has more than one line, and a password has one")
	case bytes.Contains(text, []byte(usertext.Replacement)):
		return "", errors.New("has a damaged character")
	case bytes.IndexByte(text, 0) >= 0:
		return "", errors.New("has a zero byte, which no client can send in a password")
	}
	trimmed := string(bytes.TrimSpace(text))
	switch {
	case !isVerifier(trimmed):
		return string(text), nil
	case password.IsEmpty(trimmed):
		return "", errors.New("has the verifier of an empty password")
	}
	return trimmed, nil
}

func isVerifier(secret string) bool {
	_, ok := password.Parse(secret)
	return ok
}

// doubtAbout returns the reason why a password is probably not what the operator meant, or "" if it looks normal. A
// doubtful password is still used unchanged, as PostgreSQL's initdb does.
func doubtAbout(secret string) string {
	switch {
	case strings.TrimSpace(secret) != secret:
		return "begins or ends with white space, which clients will have to send too"
	case strings.HasPrefix(secret, "SCRAM-SHA-256$") && !isVerifier(secret), password.IsMD5(secret):
		return "looks like a hash, but is no SCRAM-SHA-256 verifier: clients will have to send this very text"
	}
	return ""
}

// fits reports whether verifier equals secret, or was derived from the password secret.
func fits(verifier, secret string) bool {
	stored, ok := password.Parse(verifier)
	return verifier == secret || ok && password.Matches(stored, secret)
}

// firstPassword sets the password of the role walle from --password-file, but only if the role has never had a
// password. The flag usually stays in a node's configuration, so a restart would otherwise bring back a password that
// an operator has replaced or removed. It is safe for all nodes to do this at the same time.
type firstPassword struct {
	secret   string // the password or verifier in the file
	verifier string
	reset    bool // replace the role's password, and let it log in again
	catalog  *catalog.Catalog
	log      *slog.Logger
	stop     context.CancelFunc
	running  sync.WaitGroup
}

const (
	// passwordTimeout is how long the start of a node waits for a majority of the nodes that keep the catalog.
	passwordTimeout = 10 * time.Second
	passwordRetry   = 5 * time.Second
)

// openPassword reads --password-file early in the start, so that a bad file cannot leave a new cluster without a
// password.
func (s *server) openPassword(context.Context) error {
	if s.cfg.AdmitLocalWalle {
		s.log.Warn("any client on loopback can log in as walle without a proof: remove --admit-local-walle when you are done")
	}
	if s.cfg.Password == "" {
		return nil
	}
	secret, err := readPassword(s.cfg.Password)
	verifier := secret
	if err == nil && !isVerifier(secret) {
		verifier, err = password.Verifier(secret)
	}
	if err != nil {
		return fmt.Errorf("--password-file: %w", err)
	}
	if doubt := doubtAbout(secret); doubt != "" {
		s.log.Warn("the password in --password-file "+doubt, "file", s.cfg.Password)
	}
	s.password = &firstPassword{secret: secret, verifier: verifier, reset: s.cfg.ResetPassword, log: s.log}
	return nil
}

// setPassword waits up to passwordTimeout for the role walle to get its password. If that is not enough, the attempts
// continue in the background.
func (s *server) setPassword(ctx context.Context) error {
	p := s.password
	if p == nil {
		return nil
	}
	p.catalog = s.catalog
	background, stop := context.WithCancel(context.Background())
	p.stop = stop
	done := make(chan struct{})
	p.running.Go(func() {
		defer close(done)
		p.retry(background)
	})
	if s.catalog.Snapshot().Rights().Walle().HasHadPassword() && !p.reset {
		return nil
	}
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(passwordTimeout):
		s.log.Warn("the password of the role walle is not set yet: a majority of the nodes that keep the catalog is needed")
	}
	return nil
}

// retry tries until the role has a password, or ctx ends.
func (p *firstPassword) retry(ctx context.Context) {
	for {
		err := p.set(ctx)
		if err == nil {
			return
		}
		p.log.Debug("cannot set the password of the role walle now", "error", err)
		select {
		case <-time.After(passwordRetry):
		case <-ctx.Done():
			return
		}
	}
}

func (p *firstPassword) set(ctx context.Context) error {
	var before *rights.Role
	_, err := p.catalog.Statements.ChangeRights(ctx, rights.Bootstrap, func(e *rights.Edit) error {
		options := rights.RoleOptions{Verifier: &p.verifier}
		if p.reset {
			options.Set, options.ValidUntil = rights.Login, &rights.Expiry{}
		} else if before = e.By.Role; before.HasHadPassword() {
			return nil
		}
		return e.AlterRole(rights.BootstrapName, options)
	})
	switch {
	case err != nil:
	case p.reset:
		p.log.Warn("the password of the role walle is reset: remove --reset-password, or the next start resets it again")
	case !before.HasHadPassword():
		p.log.Info("the role walle has got the password of --password-file")
	case before.Verifier == "":
		p.log.Warn("--password-file is ignored: the password of the role walle was removed; to set this one, add --reset-password")
	case !fits(before.Verifier, p.secret):
		p.log.Warn("--password-file is ignored: the role walle has another password; change it with ALTER ROLE, or add --reset-password")
	}
	return err
}

func (p *firstPassword) close() {
	if p.stop != nil {
		p.stop()
		p.running.Wait()
	}
}
