package session

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgproto3/v2"

	"github.com/walle-log/walle/catalog/rights"
	"github.com/walle-log/walle/catalog/state"
	"github.com/walle-log/walle/engine"
	"github.com/walle-log/walle/internal/backoff"
	"github.com/walle-log/walle/pgfront/access"
	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/sql"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/pgerror"
)

// listener waits for the commits of one stream, or for changes of its writer, on behalf of LISTEN.
type listener struct {
	session *Session
	channel string // contains the name that the stream had at LISTEN
	desc    state.Desc
	permit  access.Permit
	cancel  context.CancelFunc
	done    chan struct{}

	// The session's goroutine owns the following fields. See Channels.settle.
	tentative bool // LISTEN is not committed yet, so a rollback ends the listener
	leaving   bool // UNLISTEN is not committed yet, so a commit ends the listener
}

// feed waits for the next event on a channel, and notifies the client. It may also return without an event.
type feed func(context.Context) error

// channelChange is a LISTEN or UNLISTEN of a transaction block, which takes effect when the block commits.
type channelChange struct {
	channel string // "" is every channel
	desc    state.Desc
	listen  bool
	writer  bool // the channel is that of the stream's writer
}

// Channels are what a session listens to. A transaction block changes them when it commits. Without a block, LISTEN
// takes effect at once, so that no commit is missed between the LISTEN and a read in the same batch. UNLISTEN waits for
// the end of the batch, so that no commit is missed if the batch fails.
type Channels struct {
	session   *Session
	listening map[string]*listener // by channel
	unsettled bool                 // a listener may be tentative or leaving
}

// maxChannels is how many channels a session may listen to. Each costs a
// goroutine.
const maxChannels = 1000

// Listen runs LISTEN. A channel names either a stream or, with a prefix, the writer of a stream. If a stream has
// exactly the channel's name, that stream wins. Only the catalog can prove that no such stream exists. But listening
// to the writer of an independent stream must work without the catalog, so that case checks only the streams that
// this node knows.
func Listen(ctx context.Context, s *Session, stmt *sql.Listen) (err error) {
	c := channelChange{channel: stmt.Channel, listen: true}
	name, ofWriter := strings.CutPrefix(stmt.Channel, sql.WriterChannel)
	known := s.node.cfg.Catalog.Snapshot()
	_, shadowed := known.Stream(stmt.Channel)
	target, _ := known.Stream(name)
	c.writer = ofWriter && !shadowed && target.Independent == state.On && s.access.Sees(&target)
	if !c.writer {
		c.desc, err = s.Stream(ctx, stmt, sql.Name{Schema: SchemaPublic, Name: stmt.Channel, Location: -1}, rights.Select)
		c.writer = ofWriter && err != nil && s.node.Explain(err).Code == pgerrcode.UndefinedTable
	}
	if c.writer {
		c.desc, err = s.Stream(ctx, stmt, sql.Name{Schema: SchemaPublic, Name: name, Location: -1}, rights.Select)
	}
	if err != nil {
		return hinted(err, `A channel is a stream's name, for its commits, or "writer:" and that name, for its writer.`)
	}
	return s.channels.change(ctx, c)
}

func Unlisten(ctx context.Context, s *Session, stmt *sql.Unlisten) error {
	return s.channels.change(ctx, channelChange{channel: stmt.Channel})
}

// hinted adds a hint to an error that has none.
func hinted(err error, hint string) error {
	told, ok := err.(*pgerror.Error)
	if !ok || told.Hint != "" {
		return err
	}
	more := *told
	more.Hint = hint
	return &more
}

func (cs *Channels) change(ctx context.Context, c channelChange) error {
	if tx := &cs.session.tx; tx.block {
		if err := tx.note(cs.session.account, noteBytes); err != nil {
			return err
		}
		tx.channels = append(tx.channels, c)
		return nil
	}
	return cs.apply(ctx, c)
}

// applyBlock applies the LISTEN and UNLISTEN statements of a transaction block. It runs before the block's append, so
// that a COMMIT whose LISTEN fails has no effect.
func (cs *Channels) applyBlock(ctx context.Context) error {
	for _, c := range cs.session.tx.channels {
		if err := cs.apply(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// settle commits or rolls back the changes that apply has made.
func (cs *Channels) settle(rollback bool) {
	if !cs.unsettled {
		return
	}
	cs.unsettled = false
	for channel, l := range cs.listening {
		if (rollback && l.tentative) || (!rollback && l.leaving) {
			cs.close(channel)
		}
		l.tentative, l.leaving = false, false
	}
}

// apply makes a change that settle can still take back.
func (cs *Channels) apply(ctx context.Context, c channelChange) error {
	cs.unsettled = true
	switch {
	case c.channel == "":
		for channel := range cs.listening {
			cs.leave(channel)
		}
		return nil
	case !c.listen:
		cs.leave(c.channel)
		return nil
	}
	tentative := true
	if old := cs.listening[c.channel]; old != nil {
		// The old listener may be of no use: the name may now belong to another stream, or the listener may have
		// ended while the role's right to read was revoked.
		serves := old.desc.ID == c.desc.ID && !old.hasEnded()
		if serves && !old.leaving {
			return nil
		}
		tentative = !serves
		cs.close(c.channel) // close it even after UNLISTEN, because a new listener announces the present writer again
	}
	if len(cs.listening) >= maxChannels && cs.staying() >= maxChannels {
		return &pgerror.Error{Code: pgerrcode.ProgramLimitExceeded, Message: fmt.Sprintf("a session cannot listen to more than %d channels", maxChannels)}
	}
	l := &listener{
		session: cs.session, channel: c.channel, desc: c.desc, permit: cs.session.access.Permit(&c.desc, rights.Select),
		done: make(chan struct{}), tentative: tentative,
	}
	follow := l.followCommits
	if c.writer {
		follow = l.followWriter
	}
	next, err := follow(ctx)
	if err != nil {
		return failure.Ended(ctx, err)
	}
	life, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	cs.listening[c.channel] = l
	cs.session.listened.add(c.desc.ID, cs.session.settings.Wants("WARNING"))
	go l.run(life, next)
	return nil
}

// leave is UNLISTEN.
func (cs *Channels) leave(channel string) {
	if l := cs.listening[channel]; l != nil && !l.tentative {
		l.leaving = true
		return
	}
	cs.close(channel)
}

// staying counts the channels that would remain after a commit.
func (cs *Channels) staying() (n int) {
	for _, l := range cs.listening {
		if !l.leaving {
			n++
		}
	}
	return n
}

func (cs *Channels) close(channel string) {
	if l := cs.listening[channel]; l != nil {
		delete(cs.listening, channel)
		l.cancel()
		<-l.done
		cs.session.out.box.ForgetLatest(channel)
	}
}

func (cs *Channels) CloseAll() {
	for channel := range cs.listening {
		cs.close(channel)
	}
}

// names returns the sorted names of the active channels.
func (cs *Channels) names() []string {
	names := slices.Sorted(maps.Keys(cs.listening))
	return slices.DeleteFunc(names, func(name string) bool {
		return cs.listening[name].leaving || cs.listening[name].hasEnded()
	})
}

// listenPause is how long a listener waits before it tries again, if no replica could say what is committed.
const listenPause = 500 * time.Millisecond

// run notifies the client of each event, until ctx is cancelled or the stream is dropped.
func (l *listener) run(ctx context.Context, next feed) {
	defer close(l.done)
	defer l.permit.Close()
	s := l.session
	defer s.listened.remove(l.desc.ID)
	for {
		held, refused := l.permit.Hold(ctx)
		if refused != nil {
			l.ended(s.node.Explain(refused))
			return
		}
		err := next(held)
		switch {
		case ctx.Err() != nil, engine.KindOf(err) == engine.KindShuttingDown:
			return
		case held.Err() != nil: // rights have changed
		case engine.KindOf(err) == engine.KindNoStream:
			l.ended(&pgerror.Error{Code: pgerrcode.UndefinedTable, Message: fmt.Sprintf("stream \"%s\" was dropped, there are no more notifications of it", l.desc.Name)})
			return
		case err != nil:
			if !backoff.Sleep(ctx, listenPause) {
				return
			}
		}
	}
}

// notify sends a notification, replacing any unsent one for the same channel. The sender's pid is 0, so that a client
// that ignores notifications with its own pid does not ignore this one.
func (l *listener) notify(payload string) {
	var out wire.Buffer
	readable := l.session.encoding.Readable
	out.Send(&pgproto3.NotificationResponse{Channel: readable(l.channel), Payload: readable(payload)})
	l.session.out.box.NotifyLatest(l.channel, out.Bytes())
}

func (l *listener) hasEnded() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// ended tells the client why there will be no more notifications.
func (l *listener) ended(why *pgerror.Error) {
	l.session.out.Notify("WARNING", why)
}
