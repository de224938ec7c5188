package session

import (
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/encode"
	"github.com/walle-log/walle/pgfront/settings"
	"github.com/walle-log/walle/query"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// settingsOwner is a session as package settings sees it.
type settingsOwner struct{ *Session }

func (s settingsOwner) Actor() (*rights.Actor, error) { return s.access.Actor() }
func (s settingsOwner) IsCutOff() bool                { return s.node.cfg.IsCutOff() }
func (s settingsOwner) IsDrained() bool               { return s.node.IsDrained() }
func (s settingsOwner) HasAppended() bool             { return !s.tx.group.Empty() }
func (s settingsOwner) Keep(bytes int64) error        { return s.settingsKept.Keep(s.account, bytes) }

func (s settingsOwner) MeasureStep() time.Duration {
	return s.node.cfg.Engine.Steps.Here(s.life.Running())
}

func (s settingsOwner) ReportSetting(name, value string) { s.out.report(name, value) }

// SettingsChanged updates all session state that is derived from the settings.
func (s settingsOwner) SettingsChanged() {
	s.protocol.DropPlans()
	s.access.Become(s.settings.Get("session_authorization"), s.settings.Get("role"))
	s.settings.SetSuperuser(s.access.ProvedSuperuser())
	s.out.role.Store(uint32(s.access.Role()))
	s.view.style, s.view.path = pgcatalog.StyleOf(s.view), s.settings.Get("search_path")
	s.codec = query.NewCodec(s.Env(&Resolver{session: s.Session}, nil))
	s.codec.Client = encode.Converting(s.settings.Get("client_encoding"))
	s.out.encoder = encode.NewRows(s.codec, s.node.memory)
	s.encoding.Set(s.codec.Client)
	s.shared.setWriter(s.settings.Get("shared_writer"))
	s.shared.expectedID = s.settings.Get("shared_stream_id")
	s.conn.Tune(s.settings.Keepalive())
	s.life.SetApplication(s.settings.Get("application_name"))
	s.meter.slow.Store(int64(s.settings.Slow))
	if s.settings.Timeouts.Append == settings.Unlimited {
		s.unlimited.used.Store(true)
	}
}

// CheckRole returns an error if SET ROLE must not change to a role.
func (s settingsOwner) CheckRole(name string) error {
	if name == settings.RoleNone {
		return nil
	}
	return s.checkBecomes(name, s.access.SessionUser, func(from *rights.Actor, to rights.OID) error {
		if from.Is(to) {
			return nil
		}
		return pgerror.Newf(pgerrcode.InsufficientPrivilege, "permission denied to set role \"%s\"", name)
	})
}

// CheckAuthorization is CheckRole for SET SESSION AUTHORIZATION. It considers only the login role, even if the
// session has switched roles since.
func (s settingsOwner) CheckAuthorization(name string) error {
	// Switching to the name with which the session logged in would be indistinguishable from a RESET.
	if name == s.user && s.access.RoleNamed(name) != s.access.SignedIn {
		return pgerror.Unsupported("SET SESSION AUTHORIZATION to role \"%s\" in this session", name).
			WithDetail("The session has logged in under that name, but as %s.", rights.BootstrapName).
			WithHint("Use SET ROLE.")
	}
	return s.checkBecomes(name, s.access.SignedIn, func(from *rights.Actor, to rights.OID) error {
		if from.Super() || from.Role.OID == to {
			return nil
		}
		return &pgerror.Error{
			Code:    pgerrcode.InsufficientPrivilege,
			Message: "permission denied to set session authorization",
		}
	})
}

func (s settingsOwner) checkBecomes(name string, from rights.OID, may func(*rights.Actor, rights.OID) error) error {
	to := s.access.RoleNamed(name)
	if to == 0 {
		return pgerror.Newf(pgerrcode.InvalidParameterValue, "role \"%s\" does not exist", name)
	}
	a, ok := s.access.Roles().Actor(from)
	if !ok {
		return access.ErrRoleGone
	}
	return may(a, to)
}

// RoleRequested gives the running statement a line in the audit trail, whether the statement is a SET or a query that
// calls set_config.
func (s settingsOwner) RoleRequested(name string) {
	if a := &s.access; s.node.cfg.Audit && !slices.Contains(a.Requested, name) {
		a.Requested = append(a.Requested, name)
	}
}

// takeRoleDefaults applies the settings that ALTER ROLE … SET has stored for the session's user. The client's startup
// parameters are applied later, and override them.
func (s *Session) takeRoleDefaults() {
	r, ok := s.node.cfg.Catalog.Snapshot().Rights().ByName(s.user)
	if !ok {
		return
	}
	for _, given := range r.Settings {
		name, value, _ := strings.Cut(given, "=")
		if err := s.settings.SetInitial(strings.ToLower(name), value); err != nil {
			s.node.cfg.Logger.Warn("a setting of a role is not valid any more", "role", r.Name, "setting", name, "reason", err)
		}
	}
}
