package login

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgproto3/v2"
	"github.com/xdg-go/scram"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/password"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgerror"
)

// The SASL mechanisms. The second one binds the password to the TLS connection: a third party between client and node,
// with a certificate of its own, cannot relay the authentication.
const (
	mechanism     = "SCRAM-SHA-256"
	mechanismPlus = "SCRAM-SHA-256-PLUS"
)

// binding returns the channel binding data of the TLS connection: the hash of this node's certificate.
func (h *handshake) binding() scram.ChannelBinding {
	own := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{h.certs.Certificate.Leaf}}
	b, err := scram.NewTLSServerEndpointBinding(own)
	if err != nil { // no hash is defined for the certificate's kind of signature
		return scram.ChannelBinding{}
	}
	return b
}

// askPassword returns an error unless the client proves that it has the role's password. The messages and the timing
// are the same if the role does not exist or has no valid password.
func (p *Pending) askPassword(role string, roles *rights.State, binding scram.ChannelBinding) error {
	if r, exists := roles.ByName(role); exists {
		p.verifier = r.Verifier
	}
	stored := p.auth.verifierOrMock(roles, role)
	server, err := scram.SHA256.NewServer(func(string) (scram.StoredCredentials, error) { return stored, nil })
	if err != nil {
		return err
	}
	of := originsOf(p.conn.RemoteAddr(), role)
	if err := p.awaitTurn(of); err != nil {
		return err
	}
	err = p.converse(role, server.NewConversationWithChannelBinding(binding), binding.IsSupported())
	if err == nil && p.auth.empty.has(p.verifier) {
		err = errWrongPassword(role)
	}
	switch {
	case err == nil:
		p.auth.throttle.succeeded(of)
	case IsWrongPassword(err):
		p.auth.throttle.failed(of, time.Now())
	}
	return err
}

// verifierOf returns the verifier of a role that has a valid password.
func verifierOf(roles *rights.State, name string) (v scram.StoredCredentials, ok bool) {
	r, ok := roles.ByName(name)
	if !ok || r.ValidUntil.Passed(time.Now()) {
		return v, false
	}
	return password.Parse(r.Verifier)
}

func (a *Authenticator) verifierOrMock(roles *rights.State, role string) scram.StoredCredentials {
	mock := a.mockVerifier(role) // always compute it, so that both cases take the same time
	if verifier, ok := verifierOf(roles, role); ok {
		return verifier
	}
	return mock
}

// mockSalt is the length of the salts in verifiers that PostgreSQL's clients and this node make.
const mockSalt = 16

// mockVerifier returns a fake verifier for a role that has none. No password matches it. Its salt is stable and the
// same on all nodes, like the salt of a real verifier. The salt is derived from the cluster's number, so a client that
// does not know that number cannot compute it.
func (a *Authenticator) mockVerifier(role string) scram.StoredCredentials {
	part := func(of string) []byte {
		mac := hmac.New(sha256.New, []byte("walle mock "+of+" "+markOf(a.cfg.Catalog.Number())))
		mac.Write([]byte(role))
		return mac.Sum(nil)
	}
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(part("salt")[:mockSalt]), Iters: password.Iterations},
		StoredKey:  part("stored key"), ServerKey: part("server key"),
	}
}

// converse exchanges the messages of SCRAM:
//
//	client                              node
//	                                    AuthenticationSASL: the mechanisms
//	SASLInitialResponse: a nonce
//	                                    AuthenticationSASLContinue: salt, iterations, a nonce
//	SASLResponse: proof
//	                                    AuthenticationSASLFinal: this node's own proof
func (p *Pending) converse(role string, with *scram.ServerConversation, plus bool) error {
	mechanisms := []string{mechanism}
	if plus {
		mechanisms = []string{mechanismPlus, mechanism}
	}
	p.proof = ProofPassword
	message, err := p.ask(&pgproto3.AuthenticationSASL{AuthMechanisms: mechanisms})
	if err != nil {
		return err
	}
	first, err := readInitialResponse(message, plus)
	if err != nil {
		return err
	}
	answer, err := with.Step(first)
	if err != nil {
		return errSCRAM(role, answer, err)
	}
	if with.AuthzID() != "" {
		return pgerror.Unsupported("a SCRAM authorization identity")
	}
	proof, err := p.ask(&pgproto3.AuthenticationSASLContinue{Data: []byte(answer)})
	if err != nil {
		return err
	}
	if answer, err = with.Step(string(proof)); err != nil {
		return errSCRAM(role, answer, err)
	}
	return p.tell(&pgproto3.AuthenticationSASLFinal{Data: []byte(answer)})
}

// readInitialResponse returns the first SCRAM message of a client. That message arrives together with the name of the
// mechanism that the client has chosen.
func readInitialResponse(message []byte, plus bool) (string, error) {
	fields := wire.NewBody(message)
	chosen := string(fields.CString())
	data := string(fields.Value())
	switch binds := strings.HasPrefix(data, "p="); {
	case !fields.Valid():
		return "", pgerror.Protocol("malformed SCRAM message")
	case chosen != mechanism && (chosen != mechanismPlus || !plus):
		return "", pgerror.Protocol("client selected an invalid SASL authentication mechanism")
	case binds != (chosen == mechanismPlus):
		return "", pgerror.Protocol("the SCRAM message does not fit the mechanism %s that the client selected", chosen)
	}
	return data, nil
}

// errSCRAM returns the error for a failed SCRAM exchange. The parameter code is the error's name in RFC 5802.
func errSCRAM(role, code string, err error) error {
	switch code {
	case scram.ErrInvalidProof:
		return errWrongPassword(role)
	case scram.ErrServerDoesSupportChannelBinding:
		return pgerror.Newf(pgerrcode.InvalidAuthorizationSpecification, "SCRAM channel binding negotiation error").
			WithDetail("The client supports SCRAM channel binding but thinks the server does not. " +
				"However, this server does support channel binding.")
	case scram.ErrChannelBindingsDontMatch:
		return pgerror.Newf(pgerrcode.InvalidAuthorizationSpecification, "SCRAM channel binding check failed").
			WithDetail("The client has seen a certificate other than this node's: a third party may be between them.")
	}
	return pgerror.Protocol("malformed SCRAM message: %v", err)
}

func errWrongPassword(role string) error {
	return pgerror.Newf(pgerrcode.InvalidPassword, "password authentication failed for user \"%s\"", role)
}

// IsWrongPassword reports whether a login has failed because of its password.
func IsWrongPassword(err error) bool { return pgerror.HasCode(err, pgerrcode.InvalidPassword) }

// tell sends a message.
func (p *Pending) tell(message pgproto3.BackendMessage) error {
	var out wire.Buffer
	out.Send(message)
	_, err := p.conn.Write(out.Bytes())
	return err
}

// ask sends a message, and returns the answer.
func (p *Pending) ask(message pgproto3.BackendMessage) ([]byte, error) {
	if err := p.tell(message); err != nil {
		return nil, err
	}
	if err := p.readUntil(p.stepDeadline()); err != nil {
		return nil, err
	}
	kind, body, err := p.reader.Message()
	switch {
	case errors.Is(err, wire.ErrLength), errors.As(err, new(*wire.LongError)):
		return nil, pgerror.Protocol("%v", err)
	case err == nil && kind != 'p':
		return nil, pgerror.Protocol("expected SASL response, got message type %d", kind)
	}
	return body, err
}
