package builtins

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"time"
	"uuid"

	"github.com/jackc/pgerrcode"

	"github.com/walle-log/walle/internal/turn"
	"github.com/walle-log/walle/query/datum"
	"github.com/walle-log/walle/query/pgcatalog"
	"github.com/walle-log/walle/query/pgerror"
)

// serverVersion is the version of PostgreSQL whose behaviour WALLE follows.
const serverVersion = "15.0"

func versionText(*Call) (Value, error) {
	return datum.String("PostgreSQL " + serverVersion + " (WALLE), a replicated write-ahead log"), nil
}

// ofSession makes a SQL function that reads the session. The function fails if there is no session.
func ofSession(f func(pgcatalog.Session) Value) Fn0 {
	return func(c *Call) (Value, error) {
		if c.Catalog.Session == nil {
			return Value{}, pgerror.Unsupported("a function of the session here")
		}
		return f(c.Catalog.Session), nil
	}
}

// ofAddress makes a function of one end of the session's connection. It returns null unless that is TCP.
func ofAddress(end func(pgcatalog.SessionAddresses) net.Addr, part func(netip.AddrPort) Value) Fn0 {
	return func(c *Call) (Value, error) {
		if s, ok := c.Catalog.Session.(pgcatalog.SessionAddresses); ok {
			if address, err := netip.ParseAddrPort(end(s).String()); err == nil {
				return part(address), nil
			}
		}
		return Value{}, nil
	}
}

func hostOf(a netip.AddrPort) Value { return datum.Inet(netip.PrefixFrom(a.Addr(), a.Addr().BitLen())) }
func portOf(a netip.AddrPort) Value { return datum.Int(int64(a.Port())) }

func currentSchemas(c *Call, implicit Value) (Value, error) {
	path := c.Catalog.ExplicitPath()
	if implicit.Bool() {
		path = c.Catalog.SearchPath()
	}
	return datum.ArrayOf(datum.NameOID, path, datum.String), nil
}

func currentSchema(c *Call) (Value, error) {
	path := c.Catalog.ExplicitPath()
	if len(path) == 0 {
		return Value{}, nil
	}
	return datum.String(path[0]), nil
}

// isStandby reports whether the node presents itself as a standby, which it does while it is drained.
func isStandby(s pgcatalog.Session) bool {
	value, err := s.Setting("in_hot_standby")
	return err == nil && value == "on"
}

// currentSetting is current_setting(name [, missing_ok]).
func currentSetting(c *Call, v []Value) (Value, error) {
	if c.Catalog.Session == nil {
		return Value{}, pgerror.Unsupported("current_setting here")
	}
	s, err := c.Catalog.Session.Setting(strings.ToLower(v[0].Str()))
	switch told, ok := errors.AsType[*pgerror.Error](err); {
	case err == nil:
		return datum.String(s), nil
	case ok && told.Code == pgerrcode.UndefinedObject && len(v) > 1 && v[1].Bool():
		return Value{}, nil
	}
	return Value{}, err
}

func setConfig(c *Call, name, value, local Value) (Value, error) {
	if name.IsNull() {
		return Value{}, pgerror.Newf(pgerrcode.NullValueNotAllowedDataException, "SET requires parameter name")
	}
	if c.Catalog.Session == nil {
		return Value{}, pgerror.Unsupported("set_config here")
	}
	name, value = name.Clone(), value.Clone() // copy the arguments, since the session keeps them
	var given *string
	if !value.IsNull() {
		given = new(value.Str())
	}
	text, err := c.Catalog.Session.Set(strings.ToLower(name.Str()), given, local.IsTrue())
	if err != nil {
		return Value{}, err
	}
	c.Codec = c.Catalog.Codec()
	return datum.String(text), nil
}

// randomUUID implements gen_random_uuid, which returns a UUID of version 4.
func randomUUID(*Call) (Value, error) {
	id := uuid.NewV4()
	return datum.String(string(id[:])), nil
}

// pgSleep waits, but no longer than the statement may run.
func pgSleep(c *Call, seconds Value) (Value, error) {
	turn.Of(c.Ctx).Pause()
	timer := time.NewTimer(time.Duration(min(max(seconds.Float(), 0), 1e9) * float64(time.Second)))
	defer timer.Stop()
	select {
	case <-timer.C:
		return datum.String(""), nil
	case <-c.Ctx.Done():
		return Value{}, c.Ctx.Err()
	}
}

// allSettings is pg_show_all_settings, the function behind pg_settings.
func allSettings(c *Call, _ []Value) (SetRows, error) {
	return tableRows(c.Catalog.SettingRows()), nil
}

// listeningChannels is pg_listening_channels.
func listeningChannels(c *Call, _ []Value) (SetRows, error) {
	s, ok := c.Catalog.Session.(pgcatalog.SessionObjects)
	if !ok {
		return NoRows, nil
	}
	var list []Value
	for _, name := range s.Channels() {
		list = append(list, datum.String(name))
	}
	return listRows(list), nil
}

// cancelBackend is pg_cancel_backend.
func cancelBackend(c *Call, pid Value) (Value, error) {
	s, ok := c.Catalog.Session.(pgcatalog.SessionObjects)
	if !ok {
		return datum.Bool(false), nil
	}
	done, err := s.CancelBackend(int32(pid.Int()))
	return datum.Bool(done), err
}

// terminateBackend implements pg_terminate_backend. It does not wait until the other session has ended.
func terminateBackend(c *Call, v []Value) (Value, error) {
	s, ok := c.Catalog.Session.(pgcatalog.SessionObjects)
	if !ok {
		return datum.Bool(false), nil
	}
	done, err := s.TerminateBackend(int32(v[0].Int()))
	return datum.Bool(done), err
}

// resetStatements is pg_stat_statements_reset.
func resetStatements(c *Call, given []Value) (Value, error) {
	s, ok := c.Catalog.Session.(pgcatalog.SessionObjects)
	if !ok {
		return datum.String(""), nil
	}
	var args [3]int64 // an omitted argument is 0
	for i, v := range given {
		args[i] = v.Int()
	}
	return datum.String(""), s.ResetStatements(datum.OID(args[0]), datum.OID(args[1]), args[2])
}

func constantValue(v Value) Fn0 { return func(*Call) (Value, error) { return v, nil } }

func sessionFunctions() map[string]any {
	now := ofSession(func(s pgcatalog.Session) Value { return datum.Time(s.TransactionTime()) })
	client, server := pgcatalog.SessionAddresses.ClientAddress, pgcatalog.SessionAddresses.ServerAddress
	return map[string]any{
		"pgsql_version":    Fn0(versionText),
		"current_user":     ofSession(func(s pgcatalog.Session) Value { return datum.String(s.User()) }),
		"session_user":     ofSession(func(s pgcatalog.Session) Value { return datum.String(s.SessionUser()) }),
		"current_database": ofSession(func(s pgcatalog.Session) Value { return datum.String(s.Database()) }),
		"current_schema":   Fn0(currentSchema), "current_schemas": Fn1(currentSchemas),
		"pg_backend_pid":           ofSession(func(s pgcatalog.Session) Value { return datum.Int(int64(s.BackendPID())) }),
		"pg_postmaster_start_time": ofSession(func(s pgcatalog.Session) Value { return datum.Time(s.ServerStart()) }),
		"pg_conf_load_time":        ofSession(func(s pgcatalog.Session) Value { return datum.Time(s.ServerStart()) }),
		"now":                      now,
		"statement_timestamp":      ofSession(func(s pgcatalog.Session) Value { return datum.Time(s.StatementTime()) }),
		"clock_timestamp":          ofSession(func(s pgcatalog.Session) Value { return datum.Time(s.ClockTime()) }),
		"show_config_by_name":      FnN(currentSetting), "show_config_by_name_missing_ok": FnN(currentSetting),
		"set_config_by_name": Fn3(setConfig),
		"pg_sleep":           Fn1(pgSleep),
		"gen_random_uuid":    Fn0(randomUUID),
		"pg_advisory_unlock_all": Fn0(func(c *Call) (Value, error) {
			return datum.String(""), c.Catalog.Session.Unlock(c.Ctx)
		}),
		"pg_cancel_backend": Fn1(cancelBackend), "pg_terminate_backend": FnN(terminateBackend),
		"pg_stat_statements_reset": FnN(resetStatements),
		"pg_stat_reset":            Fn0(func(c *Call) (Value, error) { return datum.String(""), c.Catalog.ResetStatistics() }),
		"pg_blocking_pids":         Fn1(func(*Call, Value) (Value, error) { return datum.ArrayValue(datum.NewArray(datum.Int4OID, nil)), nil }),
		"pg_is_in_recovery":        ofSession(func(s pgcatalog.Session) Value { return datum.Bool(isStandby(s)) }),
		"pg_last_wal_receive_lsn":  constantValue(Value{}), "pg_last_wal_replay_lsn": constantValue(Value{}),
		"pg_last_xact_replay_timestamp": constantValue(Value{}),
		// A transaction is numbered by the microsecond in which it began.
		"pg_current_xact_id":             ofSession(func(s pgcatalog.Session) Value { return datum.Int(s.TransactionTime().UnixMicro()) }),
		"pg_current_xact_id_if_assigned": constantValue(Value{}),
		"pg_is_wal_replay_paused": Fn0(func(c *Call) (Value, error) {
			if s := c.Catalog.Session; s != nil && isStandby(s) {
				return datum.Bool(false), nil
			}
			return Value{}, pgerror.Newf(pgerrcode.ObjectNotInPrerequisiteState, "recovery is not in progress").WithHint("Recovery control functions can only be executed during recovery.")
		}),
		"inet_client_addr": ofAddress(client, hostOf), "inet_client_port": ofAddress(client, portOf),
		"inet_server_addr": ofAddress(server, hostOf), "inet_server_port": ofAddress(server, portOf),
		"pg_client_encoding": ofSession(func(s pgcatalog.Session) Value {
			name, _ := s.Setting("client_encoding")
			return datum.String(name)
		}),
	}
}
