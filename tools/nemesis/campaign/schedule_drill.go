package campaign

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/walle-log/walle/tools/rig"
)

// A diagnosis describes what an operator must see during a fault.
type diagnosis struct {
	alert        string   // the alert that must fire; "" if none may
	says         string   // a part of what walle status prints, with NODE for the victim
	exit         int      // the exit code of walle status
	consequences []string // other alerts that may fire too
}

const degraded, down = 3, 4

// diagnoses maps the name of a fault to its diagnosis.
var diagnoses = map[string]diagnosis{
	"kill":               {"WalleNodeDown", "Node NODE is down", degraded, nil},
	"pause":              {"WalleNodeHung", "Node NODE hangs", degraded, nil},
	"disk-slow":          {"WalleDiskSlow", "disk of node NODE is slow", degraded, nil},
	"disk-hung":          {"WalleDiskHung", "disk of node NODE hangs", degraded, nil},
	"disk-low":           {"WalleDiskFull", "disk of node NODE is full", degraded, nil},
	"behind":             {"WalleCopiesMissing", "Node NODE is missing a complete copy", degraded, nil},
	"kill-majority":      {"WalleNoMajority", "The majority is lost", down, []string{"WalleNodeDown", "WalleAppendsFail"}},
	"disk-hung-majority": {"WalleNoMajority", "The majority is lost", down, []string{"WalleDiskHung", "WalleAppendsFail"}},
	"deploy":             {"", "WELL", 0, nil},
}

const (
	// downtime is how long each node is away during a deploy. The alert rules run faster than in production (see
	// speed), so for them it corresponds to 45 s.
	downtime = 45 * time.Second / speed
	// quietTime is how long after a deploy no alert may fire. It covers the delay of the rules about copies and disks.
	quietTime = 6 * time.Minute / speed
	// settleTime is how long a fault may take to be diagnosed correctly. For example, a hung disk looks slow at first.
	settleTime = 10 * time.Second
)

// Drill returns a schedule that tests the alerts. It injects each fault that has a diagnosis, one at a time. The fault
// lasts until both "walle status" and a real Prometheus with the rules in the given file have identified it. The
// schedule's planted fault (see Run.Plant) gives one alert rule the wrong name.
func Drill(file string) Schedule {
	return func(ctx context.Context, s *Scene) error {
		rules, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		if s.Plant("has fired") {
			rules = bytes.ReplaceAll(rules, []byte("alert: WalleNodeDown"), []byte("alert: WalleNodeHung"))
		}
		faults := slices.DeleteFunc(slices.Clone(s.faults), func(f Fault) bool { return diagnoses[f.Name].says == "" })
		if len(faults) == 0 {
			return fmt.Errorf("a drill needs some of the faults %v", slices.Sorted(maps.Keys(diagnoses)))
		}
		s.Lasts = downtime * time.Duration(len(s.Cluster.Members()))
		for _, f := range faults {
			err = errors.Join(err, diagnoses[f.Name].drill(ctx, s, f, rules))
		}
		return err
	}
}

func (d diagnosis) drill(ctx context.Context, s *Scene, f Fault, rules []byte) error {
	s.calm(ctx)
	err := s.Operator.Insist("the cluster is well", func() error {
		_, err := s.Cluster.Walle(ctx, "status")
		return err
	})
	if err != nil {
		return err
	}
	p, err := startPrometheus(ctx, s.Run, rules)
	if err != nil {
		return err
	}
	defer p.Retire()
	return s.during(f, func(st Strike) error {
		s.Say("%s: %s", f, st.What)
		if d.alert == "" {
			s.Wait(quietTime)
		}
		if err := p.Await(ctx, func(ctx context.Context) error { return d.checkAlerts(ctx, p, st.Hits) }); err != nil {
			return err
		}
		return rig.Retry(ctx, time.Minute, func(ctx context.Context) error { return d.checkStatus(ctx, s.Run, st.Hits) })
	})
}

// checkAlerts fails until the diagnosis's alert has fired. No alert may name another fault or node.
func (d diagnosis) checkAlerts(ctx context.Context, p *prometheus, victims []*rig.Server) error {
	fired, err := p.fired(ctx)
	for _, a := range fired {
		named := a.node() == "" || slices.ContainsFunc(victims, func(v *rig.Server) bool { return v.Name == a.node() })
		if (a.Name != d.alert || !named) && !slices.Contains(d.consequences, a.Name) {
			return fmt.Errorf("%w: %v has fired", rig.ErrWrong, a)
		}
	}
	if err == nil && d.alert != "" && !slices.ContainsFunc(fired, func(a alert) bool { return a.Name == d.alert }) {
		return fmt.Errorf("%s is not among the alerts %v", d.alert, fired)
	}
	return err
}

func (d diagnosis) checkStatus(ctx context.Context, r *Run, victims []*rig.Server) error {
	began, code, want := time.Now(), 0, d.says
	said, err := r.Cluster.Walle(ctx, "status")
	took := time.Since(began)
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		code = failed.ExitCode()
	}
	if len(victims) > 0 {
		want = strings.ReplaceAll(want, "NODE", victims[0].Name)
	}
	r.Say("the alerts are right; walle status exits with %d after %v:\n%s", code, took.Round(time.Millisecond), said)
	if took > 2*time.Second { // the machine may be busy, so try again
		return errors.New("walle status must answer within two seconds")
	}
	if code != d.exit || !strings.Contains(strings.Join(strings.Fields(said), " "), want) {
		return fmt.Errorf("%w: walle status must say %q and exit with %d", rig.ErrWrong, want, d.exit)
	}
	return nil
}

// Quiz injects a random fault of Drill without naming it, and keeps it until the run is stopped, so that a person can
// diagnose it. It needs a cluster on loopback.
func Quiz(ctx context.Context, s *Scene) error {
	faults := slices.DeleteFunc(slices.Clone(s.faults), func(f Fault) bool { return diagnoses[f.Name].alert == "" })
	if len(faults) == 0 {
		return errors.New("none of these faults has an alert")
	}
	f := Pick(s, faults)
	f.Name = "secret" // hides the name in the printed counts
	return s.during(f, func(st Strike) error {
		s.Wait(settleTime)
		s.Say("Something is wrong with this cluster. Ctrl-C tells you what.\n\n"+
			"    %[1]s status --dsn '%[2]s'\n    %[1]s console --dsn '%[2]s'\n", s.Nodes.Program, s.Cluster.URL())
		<-ctx.Done()
		s.Say("It was this: %s.", st.What)
		return nil
	})
}
