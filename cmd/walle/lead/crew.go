package lead

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/walle-log/walle/cmd/walle/internal/exit"
)

// Crew runs the commands of walle work as children of one guard process, whose code is in crew_process.go. If this
// process dies, the guard kills the commands and everything that they have started. If this process freezes, the guard
// stops each command when its time is over.
//
// A guard for each command would be simpler, but a guard takes more memory and more time to start than most commands.
type Crew struct {
	guard *guard
	gone  chan struct{} // closed when the guard has exited and all processes of the running commands are gone

	sending sync.Mutex // guards guard.orders

	mu      sync.Mutex // guards what follows
	lastJob int
	waiting map[int]chan report // by job
}

// Job is one run of a command. It writes to the standard output and error of this process.
type Job struct {
	Argv, Env []string
	Input     []byte
	Remaining func() time.Duration // how much longer the job may run; Run calls it repeatedly
}

// Outcome is how a Job has ended.
type Outcome struct {
	Status    syscall.WaitStatus
	Stopped   bool   // the guard has stopped the job
	LastWords []byte // the end of its standard error
}

// StartCrew starts the guard. This process must not wait for other children afterwards.
func StartCrew() (*Crew, error) {
	g, err := startGuard(true)
	if err != nil {
		return nil, &exit.Error{Code: exitCannotRun, Err: err}
	}
	c := &Crew{guard: g, gone: make(chan struct{}), waiting: map[int]chan report{}}
	go func() {
		defer close(c.gone)
		for r := range g.reports {
			c.mu.Lock()
			c.waiting[r.Job] <- r
			delete(c.waiting, r.Job)
			c.mu.Unlock()
		}
		g.awaitExit()
	}()
	return c, nil
}

// Gone is closed when the guard has exited. Run then fails with ErrNoGuard.
func (c *Crew) Gone() <-chan struct{} { return c.gone }

// Close ends the guard.
func (c *Crew) Close() {
	c.guard.endOrders()
	<-c.gone
	_ = c.guard.socket.Close()
}

// Run runs a job, and stops it when ctx ends. If its command cannot be started, the error is an *exit.Error.
func (c *Crew) Run(ctx context.Context, job Job) (Outcome, error) {
	id, ended := c.register()
	c.send(order{Job: id, Argv: job.Argv, Env: job.Env, Input: job.Input, After: job.Remaining()})
	for stop := ctx.Done(); ; {
		select {
		case <-time.After(max(job.Remaining()/3, 10*time.Millisecond)):
			if stop != nil {
				c.send(order{Job: id, After: job.Remaining()})
			}
		case <-stop:
			stop = nil
			c.send(order{Job: id})
		case r := <-ended:
			if r.Failure != "" {
				return Outcome{}, &exit.Error{Code: r.Code, Err: errors.New(r.Failure)}
			}
			return r.Outcome, nil
		case <-c.gone:
			return Outcome{}, ErrNoGuard
		}
	}
}

func (c *Crew) register() (job int, ended <-chan report) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastJob++
	c.waiting[c.lastJob] = make(chan report, 1)
	return c.lastJob, c.waiting[c.lastJob]
}

func (c *Crew) send(o order) {
	c.sending.Lock()
	defer c.sending.Unlock()
	_ = c.guard.orders.Encode(o) // if the guard has died, c.gone is closed
}
