package pgfront

import (
	"github.com/walle-log/walle/monitor/health"
	"github.com/walle-log/walle/pgfront/pgerror"
)

// hazardSession is a session as package hazard sees it.
type hazardSession struct{ *session }

func (s hazardSession) Strict() bool                { return s.settings.Strict }
func (s hazardSession) Warn(warning *pgerror.Error) { s.out.notice("WARNING", warning) }

func (s hazardSession) Client() health.Client {
	return health.Client{Role: s.user, Application: s.life.seen().application}
}
