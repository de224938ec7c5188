package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"time"
)

// Kind is what a certificate is for.
type Kind int

const (
	Node Kind = iota + 1
	User
)

func (k Kind) String() string {
	switch k {
	case Node:
		return "node"
	case User:
		return "user"
	}
	return fmt.Sprintf("Kind(%d)", int(k))
}

// Authority signs the certificates of a cluster.
type Authority struct {
	Certificate *x509.Certificate
	key         crypto.Signer
}

// Pair is a certificate and its private key.
type Pair struct {
	Certificate, Key []byte // in PEM format
	Expires          time.Time
}

// Subject is what a certificate says of its owner.
type Subject struct {
	Kind  Kind
	Name  string   // of the node, or of the role
	Hosts []string // DNS names and IP addresses at which clients reach a node
}

// Period is the time in which a certificate is valid.
type Period struct{ From, To time.Time }

// clockSkew is how far certificates are backdated, for the sake of machines whose clock is behind.
const clockSkew = time.Hour

// PeriodOf returns a period that begins now.
func PeriodOf(now time.Time, valid time.Duration) Period {
	return Period{From: now.Add(-clockSkew), To: now.Add(valid)}
}

// NewAuthority makes a CA with a new key.
func NewAuthority(p Period) (*Authority, Pair, error) {
	serial, err := newSerial()
	if err != nil {
		return nil, Pair{}, err
	}
	template := &x509.Certificate{
		SerialNumber: serial,
		// The number in the name distinguishes the CAs of two clusters, and distinguishes an old CA from its successor.
		Subject:   pkix.Name{CommonName: fmt.Sprintf("WALLE CA %x", serial.Bytes()[:4])},
		NotBefore: p.From, NotAfter: p.To,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign, IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
	}
	return issue(template, nil)
}

// ReadAuthority reads a CA that signs certificates. After a renewal of the CA there may be several certificates, and
// ReadAuthority picks the one that matches the key.
func ReadAuthority(certificates, key []byte) (*Authority, error) {
	list, err := parseCertificates(certificates)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(key)
	if block == nil {
		return nil, errors.New("the key of the CA is not in PEM format")
	}
	private, err := parseKey(block.Bytes)
	if err != nil {
		return nil, fmt.Errorf("the key of the CA: %w", err)
	}
	for _, c := range list {
		if public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool }); ok && public.Equal(private.Public()) {
			return &Authority{Certificate: c, key: private}, nil
		}
	}
	return nil, errors.New("the key of the CA does not belong to its certificate")
}

// parseKey reads a private key in one of the three forms that are in use.
func parseKey(der []byte) (crypto.Signer, error) {
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key, nil
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key, nil
	}
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("a %T cannot sign", key)
	}
	return signer, nil
}

// Issue makes a certificate with a new key. The certificate expires no later than the CA.
func (a *Authority) Issue(s Subject, p Period) (Pair, error) {
	serial, err := newSerial()
	if err != nil {
		return Pair{}, err
	}
	if end := a.Certificate.NotAfter; p.To.After(end) {
		p.To = end
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: s.Name}, NotBefore: p.From, NotAfter: p.To,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, BasicConstraintsValid: true,
	}
	if s.Kind == Node { // a node is also a client of other nodes
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, h := range s.Hosts {
		if ip := net.ParseIP(h); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, h)
		}
	}
	_, pair, err := issue(template, a)
	return pair, err
}

// issue generates a key and a certificate for that key. The parameter by is the authority that signs the certificate.
// If by is nil, the certificate is self-signed.
func issue(template *x509.Certificate, by *Authority) (*Authority, Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, Pair{}, err
	}
	if by == nil {
		by = &Authority{Certificate: template, key: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, by.Certificate, key.Public(), by.key)
	if err != nil {
		return nil, Pair{}, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, Pair{}, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, Pair{}, err
	}
	pair := Pair{Certificate: encodePEM(certificate), Key: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), Expires: certificate.NotAfter}
	return &Authority{Certificate: certificate, key: key}, pair, nil
}

func encodePEM(c *x509.Certificate) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// newSerial returns a random 16-byte number whose top two bits are 01, so that it is positive and never short.
func newSerial() (*big.Int, error) {
	var b [16]byte
	_, err := rand.Read(b[:])
	b[0] = b[0]&0x7f | 0x40
	return new(big.Int).SetBytes(b[:]), err
}

// parseCertificates reads the certificates of a PEM file. It returns an error if the file has none.
func parseCertificates(text []byte) ([]*x509.Certificate, error) {
	var list []*x509.Certificate
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		list = append(list, c)
	}
	if len(list) == 0 {
		return nil, errors.New("there is no certificate in PEM format")
	}
	return list, nil
}

// Renewed returns the content of ca.crt after the CA was renewed: the new certificate, and the old ones that are
// still valid, so that the certificates that the old CAs have signed stay valid.
func Renewed(fresh, old []byte, now time.Time) ([]byte, error) {
	list, err := parseCertificates(old)
	if err != nil {
		return nil, err
	}
	for _, c := range list {
		if now.Before(c.NotAfter) {
			fresh = append(fresh, encodePEM(c)...)
		}
	}
	return fresh, nil
}

// HostsOf returns the hosts in the certificate of a node.
func HostsOf(certificate []byte) ([]string, error) {
	list, err := parseCertificates(certificate)
	if err != nil {
		return nil, err
	}
	hosts := list[0].DNSNames
	for _, ip := range list[0].IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts, nil
}
