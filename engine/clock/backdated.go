package clock

import (
	"cmp"
	"context"
	"slices"

	"github.com/walle-log/walle/internal/rpc"
	"github.com/walle-log/walle/replication"
)

// While the nodes distrust a jump forward, they date entries by the former time. The new time may be right, as after
// the pause of a virtual machine. Those entries are then backdated: they look older than they are, by the whole jump:
//
//	machines   02:00   (paused)   10:00   10:05   10:10
//	nodes      02:00              02:00   02:05   10:10    a retention of 6 h would delete the entry of 02:05 now
//
// So the node remembers the Period from 01:50 to 10:10, and treats everything that is dated within it as if it was
// made at its end. The period begins Config.Hold before the jump, because a machine may run for some minutes before
// NTP corrects it. A node that accepts a jump at once remembers a period too, since it has dated entries by both
// times.
//
// A period matters for as long as the longest retention. So nodes store their periods, and a node that starts asks its
// peers for theirs: it may be new, or may have been down during the jump.

// Period is a range of timestamps that may be too early. It is stored and sent as JSON, so do not rename its fields.
type Period struct {
	From, To int64 // in µs since 1970
	// Open means that the jump has not ended, so To is only an upper bound. A closed period is never shortened,
	// because the nodes may start with wrong clocks that show a time within it.
	Open bool
}

// maxPeriods limits how many periods a node remembers. It forgets the oldest ones.
const maxPeriods = 1000

// Spare takes the timestamp before which data is old enough to delete, and lowers it so that backdated data is
// spared.
func (c *Clock) Spare(cutoff int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	spared := cutoff
	for _, p := range c.backdated {
		if cutoff < p.To {
			spared = min(spared, p.From)
		}
	}
	return spared
}

// noteBackdatedLocked updates the periods after a comparison.
func (c *Clock) noteBackdatedLocked() {
	switch j := c.jump; {
	case j == nil && c.settled: // the node trusts its time, whether the clocks have returned or not
		now := c.agreed.wall(c.Now())
		for i, p := range c.backdated {
			if p.Open && p.From < now { // if the time is before p.From, the clocks may be behind, and the period is needed later
				c.backdated[i] = Period{From: p.From, To: min(p.To, now)}
			}
		}
	case j != nil && (j.taken || j.to > j.from): // the node has used the earlier of the two times
		began := j.until.Add(-c.cfg.Hold)
		c.addBackdatedLocked(Period{
			From: min(j.from, j.to).wall(began.Add(-c.cfg.Hold)),
			To:   max(j.from, j.to).wall(j.until.Add(c.cfg.Hold)), // the comparison that ends the jump may come late
			Open: true,
		})
	}
}

// addBackdatedLocked adds a period, and merges it with the overlapping periods that have the same value of Open.
func (c *Clock) addBackdatedLocked(added Period) {
	var all []Period
	for _, p := range c.backdated {
		if p.Open == added.Open && p.From <= added.To && added.From <= p.To {
			added.From, added.To = min(p.From, added.From), max(p.To, added.To)
		} else {
			all = append(all, p)
		}
	}
	all = append(all, added)
	slices.SortFunc(all, func(a, b Period) int { return cmp.Compare(a.From, b.From) })
	c.backdated = all[max(0, len(all)-maxPeriods):]
}

// backdatedCall asks for a node's periods.
var backdatedCall = rpc.Declare[rpc.None, []Period]("clock/backdated", rpc.Empty, rpc.JSON)

// RegisterBackdated makes mux tell other nodes the periods of this one.
func (c *Clock) RegisterBackdated(mux *rpc.Mux) {
	backdatedCall.Handle(mux, func(context.Context, rpc.None) ([]Period, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Clone(c.backdated), nil
	})
}

// learnBackdated adds the periods of the peers that are not yet in the map answered. Once per start is enough, because
// a running node sees each further jump itself.
func (c *Clock) learnBackdated(ctx context.Context, answered map[replication.NodeID]bool) {
	for _, p := range c.cfg.Peers() {
		if !p.Connected || answered[p.ID] {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, readTimeout)
		periods, err := backdatedCall.Call(limited, c.cfg.Call, p.ID, rpc.None{})
		cancel()
		answered[p.ID] = err == nil
		c.mu.Lock()
		for _, period := range periods {
			c.addBackdatedLocked(period)
		}
		c.mu.Unlock()
	}
}

// saveBackdated saves the periods if they differ from the parameter saved. It returns the periods that are stored
// afterwards.
func (c *Clock) saveBackdated(saved []Period) []Period {
	c.mu.Lock()
	periods := slices.Clone(c.backdated)
	c.mu.Unlock()
	if c.cfg.Save == nil || slices.Equal(periods, saved) {
		return saved
	}
	if err := c.cfg.Save(periods); err != nil { // the next comparison tries again
		c.cfg.Logger.Warn("cannot save the jump of the clocks: after a restart, retention may delete entries early",
			"error", err)
		return saved
	}
	return periods
}
