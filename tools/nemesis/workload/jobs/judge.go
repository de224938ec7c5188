package jobs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/walle-log/walle/tools/rig"
)

// job is an entry, and whether a consumer has parked it.
type job struct {
	ID, Customer, Kind string
	Parked             bool
}

// Judge waits until the workers have nothing left to do, and compares what they have done with the stream.
func (w *Workload) Judge(ctx context.Context) error {
	for _, name := range consumers {
		var jobs []job
		var unfinished int
		row := " FROM walle.consumers WHERE name = '" + name + "'"
		err := w.run.Operator(ctx).Anywhere("consumer "+name+" finishes",
			rig.Holds("SELECT waiting + in_flight + delayed = 0"+row), rig.Scan("SELECT unfinished"+row, &unfinished),
			func(ctx context.Context, conn *pgx.Conn) (err error) {
				rows, _ := conn.Query(ctx, `SELECT entry_id::text AS id, customer, kind,
					entry_id IN (SELECT entry_id FROM walle.deliveries WHERE consumer = $1 AND state = 'parked')
					FROM jobs ORDER BY entry_id`, name)
				jobs, err = pgx.CollectRows(rows, pgx.RowToStructByPos[job])
				return err
			})
		if err != nil {
			return err
		}
		noted, err := os.ReadFile(filepath.Join(w.dir, name))
		if err != nil {
			return err
		}
		done := strings.Split(strings.TrimSpace(string(noted)), "\n")
		if err := check(jobs, done, unfinished); err != nil {
			return fmt.Errorf("consumer %s: %w", name, err)
		}
		w.run.Say("consumer %s: %d jobs are done, in %d runs; only the %d poison jobs are left",
			name, len(jobs)-unfinished, len(done), unfinished)
	}
	return nil
}

// check compares the jobs with the lines that handler.sh has written. A job may be done twice, so only its first line
// has to be in order.
func check(jobs []job, done []string, unfinished int) error {
	poisoned, previous := 0, map[string]int{} // by customer, the line of its previous job
	for _, j := range jobs {
		line := slices.Index(done, j.ID+" "+j.Kind)
		before, repeated := previous[j.Customer]
		previous[j.Customer] = line
		switch {
		// If the INSERT of a poison job was repeated, the second copy waits behind the first, and is not parked.
		case j.Kind == "poison" && (j.Parked || repeated):
			poisoned++
		case j.Kind == "poison":
			return fmt.Errorf("poison job %s is not parked", j.ID)
		case j.Parked:
			return fmt.Errorf("job %s is parked, but is no poison", j.ID)
		case line < 0:
			return fmt.Errorf("job %s was not done with the input %q", j.ID, j.Kind)
		case line < before:
			return fmt.Errorf("job %s has overtaken an earlier one of customer %s", j.ID, j.Customer)
		}
	}
	if unfinished != poisoned {
		return fmt.Errorf("it shows %d unfinished jobs, but %d are", unfinished, poisoned)
	}
	return nil
}
