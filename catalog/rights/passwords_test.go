package rights

import (
	"encoding/json"
	"testing"
)

func setVerifier(role, verifier string) func(*Edit) error {
	return func(e *Edit) error { return e.AlterRole(role, RoleOptions{Verifier: &verifier}) }
}

func withoutCertificates(do func(*Edit) error) func(*Edit) error {
	return func(e *Edit) error {
		e.WithoutCertificates = true
		return do(e)
	}
}

// restoreOf returns the statement that restores a backup of w.
func restoreOf(w *world) func(*Edit) error {
	text, err := json.Marshal(w.state.Dump())
	if err != nil {
		w.t.Fatal(err)
	}
	return func(e *Edit) error {
		var d Dump
		if err := json.Unmarshal(text, &d); err != nil {
			return err
		}
		_, err := e.Restore(&d, false)
		return err
	}
}

func (w *world) wantPasswords(ofWalle, ofAny bool) {
	w.t.Helper()
	if walle, some := w.state.Walle().HasHadPassword(), w.state.HasHadPasswords(); walle != ofWalle || some != ofAny {
		w.t.Errorf("walle has had a password: %v, any role: %v; want %v and %v", walle, some, ofWalle, ofAny)
	}
}

func (w *world) dropRoleWithPassword() {
	w.t.Helper()
	w.as("walle", "", func(e *Edit) error { return e.CreateRole("gone", RoleOptions{Verifier: new("secret")}) })
	w.as("walle", "", func(e *Edit) error { return e.DropRoles([]string{"gone"}, false) })
}

// Without certificates, no statement may leave walle without any way to log in.
func TestWalleKeepsItsPassword(t *testing.T) {
	const refusal = `the password of role "walle" cannot be removed or empty: ` +
		"This node has no certificates, so the role could never log in again."
	w := newWorld(t)
	w.as("walle", "", withoutCertificates(setVerifier("walle", "")))
	w.as("walle", refusal, withoutCertificates(func(e *Edit) error {
		return e.AlterRole("walle", RoleOptions{Verifier: new(""), EmptyPassword: true})
	}))
	w.wantPasswords(false, false)
	w.as("walle", "", withoutCertificates(setVerifier("walle", "secret")))
	w.as("walle", refusal, withoutCertificates(setVerifier("walle", "")))
	w.as("walle", "", setVerifier("walle", ""))
	w.wantPasswords(true, true)

	target := newWorld(t)
	target.as("walle", `the password of role "walle" was removed before the backup: `+
		"This node has no certificates, so the restored role could never log in.", withoutCertificates(restoreOf(w)))
	target.as("walle", "", setVerifier("walle", "own"))
	target.as("walle", "", withoutCertificates(restoreOf(w)))
	if got := target.state.Walle().Verifier; got != "own" {
		t.Errorf("the restore has left walle with the password %q", got)
	}
}

// A restore must forget neither the passwords that the backup's cluster has had, nor those of the cluster that it fills.
func TestRestoreKeepsPasswordHistory(t *testing.T) {
	source, target := newWorld(t), newWorld(t)
	source.dropRoleWithPassword()
	target.as("walle", "", restoreOf(source))
	target.wantPasswords(false, true)
	target.as("walle", "", restoreOf(newWorld(t)))
	target.wantPasswords(false, true)

	// The memory of a dropped role does not make walle count as set up.
	source.as("walle", "", setVerifier("walle", "secret"))
	source.as("walle", "", setVerifier("walle", ""))
	target.as("walle", "", restoreOf(source))
	target.wantPasswords(true, true)

	// A walle that was set up stays as it is.
	changed := newWorld(t)
	changed.as("walle", "", func(e *Edit) error { return e.SetRole("walle", "work_mem=8MB") })
	changed.as("walle", "", restoreOf(source))
	changed.wantPasswords(false, true)
}
