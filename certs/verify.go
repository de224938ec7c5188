package certs

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrNone is the error for a client or node that presents no certificate.
var ErrNone = errors.New("there is no certificate")

// Verify returns the name in the certificate of a client or of another node. presented is the peer's chain from
// the TLS handshake, which has already checked that the peer holds the private key. The error tells the
// certificate's owner what is wrong.
func (s *Set) Verify(presented []*x509.Certificate, kind Kind, now time.Time) (name string, err error) {
	if len(presented) == 0 {
		return "", ErrNone
	}
	if _, err := s.verify(presented, kind, now); err != nil {
		return "", err
	}
	return presented[0].Subject.CommonName, nil
}

func (s *Set) verify(presented []*x509.Certificate, kind Kind, now time.Time) ([][]*x509.Certificate, error) {
	c := presented[0]
	if flaw := flawOf(c, kind, now); flaw != "" {
		return nil, fmt.Errorf("the certificate of %q %s", c.Subject.CommonName, flaw)
	}
	usage := x509.ExtKeyUsageClientAuth
	if kind == Node {
		usage = x509.ExtKeyUsageServerAuth
	}
	chains, err := c.Verify(x509.VerifyOptions{
		Roots: s.roots, Intermediates: poolOf(presented[1:]), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage},
	})
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return nil, s.unknownAuthority(c)
	}
	return chains, err
}

// flawOf says why c cannot serve as a certificate of a kind, regardless of its issuer; "" if it can.
//
// As in PostgreSQL, a user's certificate needs no extended key usage. A node may do everything, so its certificate has
// to say that it is for a server.
func flawOf(c *x509.Certificate, kind Kind, now time.Time) string {
	const minute = "2006-01-02 15:04 MST"
	allows := func(u x509.ExtKeyUsage) bool { return slices.Contains(c.ExtKeyUsage, u) }
	server, client := allows(x509.ExtKeyUsageServerAuth), allows(x509.ExtKeyUsageClientAuth)
	unrestricted := len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 || allows(x509.ExtKeyUsageAny)
	switch {
	case now.After(c.NotAfter):
		return "has expired at " + c.NotAfter.Format(minute)
	case now.Before(c.NotBefore):
		return fmt.Sprintf("is not valid before %s, and it is %s here",
			c.NotBefore.Format(minute), now.UTC().Format(minute))
	case kind == Node && server:
		return ""
	case kind == Node && client:
		return "is not for a node, but for a user: its extended key usage lacks serverAuth"
	case kind == Node:
		return "is not for a node: it lacks the extended key usage serverAuth"
	case server:
		return "is not for a user, but for a node: its extended key usage includes serverAuth"
	case !client && !unrestricted:
		return "is not for a user: its extended key usage lacks clientAuth"
	case !client && c.IsCA:
		return "is not for a user, but for a CA: it has CA:TRUE, and lacks the extended key usage clientAuth"
	case c.Subject.CommonName == "":
		return "lacks a common name (CN), which has to be the role"
	}
	return ""
}

// unknownAuthority explains why no CA vouches for c. Package x509 has one error for all reasons, such as a signature
// with SHA-1.
func (s *Set) unknownAuthority(c *x509.Certificate) error {
	signed := fmt.Sprintf("the certificate of %q is signed by %q", c.Subject.CommonName, c.Issuer.CommonName)
	for _, ca := range s.authorities {
		if !bytes.Equal(ca.RawSubject, c.RawIssuer) {
			continue
		}
		if err := c.CheckSignatureFrom(ca); err != nil {
			return fmt.Errorf("%s, but the signature is not accepted: %w", signed, err)
		}
	}
	return fmt.Errorf("%s, which is not a CA of this cluster", signed)
}

func poolOf(list []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range list {
		pool.AddCert(c)
	}
	return pool
}
