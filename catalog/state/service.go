package state

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// A stream with the option service is the log of a program's state. Only that program knows which entries may be
// trimmed, and a single entry from another program would break it. So such a stream has no retention, and takes
// claims and trims only from sessions that name the service. This guards against mistakes, not against a malicious
// role: anyone may name any service.

const (
	// AnyService is not a valid name of a service. A session that names it counts as part of every service.
	AnyService = "*"
	// NoService removes the service in a change of Options.
	NoService = AnyService
	// ServiceMax is the longest name of a service, in bytes. The limit leaves room for a stream's name and a suffix.
	ServiceMax = 128
)

// CheckServiceName returns an error unless a stream can belong to a service of that name.
func CheckServiceName(name string) error {
	if name == "" || name == AnyService || len(name) > ServiceMax || !utf8.ValidString(name) || strings.Contains(name, "\x00") {
		return Invalid(fmt.Sprintf("The name of a service has 1 to %d bytes, and is not '%s'.", ServiceMax, AnyService), "")
	}
	return nil
}

// Admits reports whether a session may claim and trim a stream with these options. service is the service that the
// session names, or "".
func (o Options) Admits(service string) bool {
	return o.Service == "" || service == o.Service || service == AnyService
}

// ExpiresService reports whether a change would leave a stream with both a service and a retention.
func (o Options) ExpiresService(change Options) bool {
	next := o.with(change)
	return next.Service != "" && next.Retention != Retention{}
}

// checkService returns an error if a change of these options would violate the rules for services. Statements check
// this first, with better messages, but two statements may race. The option service is not stored before Version14.
func (o Options) checkService(change Options, shared bool) error {
	switch {
	case shared && o.with(change).Service != "":
		return Invalid("A shared stream or a table cannot belong to a service, because it takes appends without a claim.",
			"Use REVOKE to keep other programs from appending or trimming.")
	case o.ExpiresService(change):
		return Invalid("A stream that belongs to a service has no retention.", "")
	}
	return nil
}

// CheckService returns an error if the new stream cannot belong to the service that req names.
func (req CreateRequest) CheckService() error { return Options{}.checkService(req.Options, req.Shared) }
