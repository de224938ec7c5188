package sqltests

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/walle-log/walle/internal/slt"
	"github.com/walle-log/walle/sqltests/installed"
	"github.com/walle-log/walle/tools/rig"
	"github.com/walle-log/walle/tools/rig/pgrig"
)

// An Oracle is a private PostgreSQL with an empty database, whose answers are the reference for WALLE's.
type Oracle struct {
	*pgrig.Server
	valid installed.Versions
	site  *rig.Site
}

// StartOracle makes a database cluster in a temporary directory and serves it on loopback. Settings have the form
// "fsync=on". The server syncs only if that particular setting is given. The error is installed.ErrNoServer if this
// machine has none of the valid versions.
func StartOracle(ctx context.Context, valid installed.Versions, settings ...string) (*Oracle, error) {
	return startOracle(ctx, valid, func(r *pgrig.Rig, addr string) (*pgrig.Server, error) {
		return r.Init(ctx, "oracle", addr, append([]string{"fsync=off"}, settings...)...)
	})
}

// StartStandby starts a standby that follows o, with the same settings.
func (o *Oracle) StartStandby(ctx context.Context) (*Oracle, error) {
	return startOracle(ctx, o.valid, func(r *pgrig.Rig, addr string) (*pgrig.Server, error) {
		return r.InitStandby(ctx, "standby", addr, o.Server)
	})
}

func startOracle(ctx context.Context, valid installed.Versions, create func(*pgrig.Rig, string) (*pgrig.Server, error)) (_ *Oracle, err error) {
	o := &Oracle{valid: valid}
	if o.site, err = rig.Open("", nil); err != nil {
		return nil, err
	}
	defer func() {
		if errors.Is(err, os.ErrPermission) { // for example, if it is installed in root's home directory
			err = fmt.Errorf("%w: an unprivileged user cannot run it: %w", installed.ErrNoServer, err)
		}
		if err != nil {
			err = errors.Join(err, o.Close())
		}
	}()
	r, err := pgrig.New(o.site.Dir, valid)
	if err != nil {
		return nil, err
	}
	if o.Server, err = create(r, o.site.Clients.Addr(0)); err != nil {
		return nil, err
	}
	o.site.OnClose(o.Stop)
	return o, o.Start(ctx)
}

// Close stops the server and removes its data.
func (o *Oracle) Close() error { return o.site.Close(nil) }

// Target returns the oracle as a target for scripts.
func (o *Oracle) Target(protocol slt.Protocol) slt.Target {
	return slt.Target{
		System: "postgresql", Protocol: protocol, Nodes: 1,
		Open: func(ctx context.Context, _ int) (slt.Session, error) { return slt.Open(ctx, o.DSN(), protocol) },
	}
}
