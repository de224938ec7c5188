package decide

import (
	"math"
	"time"
)

// Periods are a server's flags for how far back a restore can go.
type Periods struct {
	Keep         time.Duration `json:"keep_ns"`
	KeepArchived time.Duration `json:"keep_archived_ns"` // replaces Keep if both streams are archived; zero is for ever
}

func (p Periods) reach(archived bool) time.Duration {
	switch {
	case !archived:
		return p.Keep
	case p.KeepArchived == 0:
		return math.MaxInt64
	}
	return max(p.Keep, p.KeepArchived)
}

// Keeper is the server whose retention periods apply to the database. The state records the keeper, so that a
// failover to a server with shorter periods deletes nothing (P8). Release 0.4 records no keeper.
type Keeper struct {
	Name string `json:"name"`
	Periods
	Missed time.Time `json:"missed,omitzero"` // since when the server has not been running
}

// KeeperGrace is how long a keeper's periods still apply after that server has gone away. The primary warns meanwhile.
const KeeperGrace = 7 * 24 * time.Hour

// Next returns who should be the keeper now. The parameter me is the server that holds the claim, and the map running
// has the current periods of the running servers, by name.
func (k Keeper) Next(me Keeper, running map[string]Periods, archived bool, now time.Time) Keeper {
	if k.Name == "" || k.Name == me.Name {
		return me
	}
	periods, runs := running[k.Name]
	switch {
	case runs:
		k = Keeper{Name: k.Name, Periods: periods}
	case k.Missed.IsZero():
		k.Missed = now
	case now.Sub(k.Missed) > KeeperGrace:
		return me
	}
	if me.reach(archived) >= k.reach(archived) {
		return me
	}
	return k
}
