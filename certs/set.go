package certs

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

// Set is the certificates with which a node runs. It does not change; a Directory replaces it as a whole.
type Set struct {
	Certificate tls.Certificate // of this node, with its key
	Expires     time.Time       // when this node's certificate or its CA expires, whichever is earlier
	authorities []*x509.Certificate
	roots       *x509.CertPool // a pool of the authorities
}

// files are the contents of the files of a Set.
type files struct{ ca, certificate, key []byte }

// newSet returns an error if other nodes and clients would refuse the certificate.
func newSet(f files, now time.Time) (*Set, error) {
	authorities, err := parseCertificates(f.ca)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", CAFile, err)
	}
	s := &Set{authorities: authorities, roots: poolOf(authorities)}
	if s.Certificate, err = tls.X509KeyPair(f.certificate, f.key); err != nil {
		return nil, err
	}
	chains, err := s.verify(s.chain(), Node, now)
	if err != nil {
		return nil, err
	}
	s.Expires = chains[0][0].NotAfter
	for _, c := range chains[0] {
		if c.NotAfter.Before(s.Expires) {
			s.Expires = c.NotAfter
		}
	}
	return s, nil
}

// CheckExpiry returns an error once other nodes and clients refuse this node's certificate because of its age.
func (s *Set) CheckExpiry(now time.Time) error {
	if now.After(s.Expires) {
		return fmt.Errorf("the certificate of this node expired at %s: renew it with walle cert --renew",
			s.Expires.Format(time.RFC3339))
	}
	return nil
}

// chain returns the certificates that this node presents.
func (s *Set) chain() []*x509.Certificate {
	list := []*x509.Certificate{s.Certificate.Leaf}
	for _, der := range s.Certificate.Certificate[1:] {
		// A client would also ignore a certificate that cannot be parsed.
		if c, err := x509.ParseCertificate(der); err == nil {
			list = append(list, c)
		}
	}
	return list
}

// ServerConfig is the configuration of TLS for clients. The handshake requires no client certificate. Verify is
// called afterwards, when the reason for a refusal can be sent to the client as a message.
func (s *Set) ServerConfig(protocols ...string) *tls.Config {
	return &tls.Config{
		Certificates: []tls.Certificate{s.Certificate}, MinVersion: tls.VersionTLS12, NextProtos: protocols,
		ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
	}
}

// ClientConfig is the configuration of TLS for a connection to any node, whatever its address.
func (s *Set) ClientConfig(protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12, NextProtos: protocols, DynamicRecordSizingDisabled: true,
		InsecureSkipVerify: true, VerifyConnection: s.verifyNode, // in place of TLS's own rules, which need a host
	}
}

// NodeConfig is the configuration of TLS for a connection between nodes, at either end. Both must present the
// certificate of a node.
func (s *Set) NodeConfig(protocols ...string) *tls.Config {
	config := s.ClientConfig(protocols...)
	config.MinVersion, config.Certificates = tls.VersionTLS13, []tls.Certificate{s.Certificate}
	config.ClientAuth, config.SessionTicketsDisabled = tls.RequireAnyClientCert, true
	return config
}

func (s *Set) verifyNode(state tls.ConnectionState) error {
	_, err := s.Verify(state.PeerCertificates, Node, time.Now())
	return err
}
