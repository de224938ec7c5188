package certs

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// Retirement is the removal of CAs from ca.crt.
type Retirement struct {
	Retired []*x509.Certificate
	Kept    []byte // the new content of ca.crt
}

// Retire removes the CAs with the given common names from the content of ca.crt. Without names, it removes the CA
// that the receiver has replaced. If the file has several other CAs, Retire does not guess, because one may belong
// to another cluster.
func (a *Authority) Retire(certificates []byte, names []string) (Retirement, error) {
	var r Retirement
	all, err := parseCertificates(certificates)
	if err != nil {
		return r, err
	}
	others := slices.DeleteFunc(slices.Clone(all), a.Certificate.Equal)
	if err := checkRetirable(others, names); err != nil {
		return r, err
	}
	if len(names) == 0 && len(others) == 1 && isNewer(others[0], a.Certificate, all) {
		return r, fmt.Errorf("the key is that of %q, and the other CA is newer. Give the new CA's key with --ca-key, or name %q to retire it",
			a.Certificate.Subject.CommonName, others[0].Subject.CommonName)
	}
	for _, c := range all {
		if !c.Equal(a.Certificate) && (len(names) == 0 || slices.Contains(names, c.Subject.CommonName)) {
			r.Retired = append(r.Retired, c)
		} else {
			r.Kept = append(r.Kept, encodePEM(c)...)
		}
	}
	return r, nil
}

// isNewer reports whether c is newer than the CA given as the second argument. If both were issued in the same second,
// their order in the file decides: a renewal puts the new CA first.
func isNewer(c, than *x509.Certificate, all []*x509.Certificate) bool {
	return cmp.Or(c.NotBefore.Compare(than.NotBefore), slices.IndexFunc(all, than.Equal)-slices.IndexFunc(all, c.Equal)) > 0
}

func checkRetirable(others []*x509.Certificate, names []string) error {
	var known, quoted []string
	for _, c := range others {
		known, quoted = append(known, c.Subject.CommonName), append(quoted, fmt.Sprintf("%q", c.Subject.CommonName))
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("%q is not an old CA; the old ones are: [%s]", name, strings.Join(quoted, " "))
		}
	}
	if len(names) == 0 && len(others) > 1 {
		return fmt.Errorf("of the other CAs, some may belong to other clusters; name those to retire: %s",
			strings.Join(quoted, " "))
	}
	return nil
}

// Invalidates reports whether a retired CA has signed the certificate in a PEM file.
func (r Retirement) Invalidates(certificate []byte) bool {
	chain, err := parseCertificates(certificate)
	if err != nil {
		return false // the certificate was already invalid before the retirement
	}
	top := chain[len(chain)-1]
	return slices.ContainsFunc(r.Retired, func(ca *x509.Certificate) bool { return top.CheckSignatureFrom(ca) == nil })
}
