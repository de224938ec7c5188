package relay

// Table is a session in PostgreSQL, with access to the outbox table. PostgreSQL also stores the relay's State and one
// batch: the rows that the relay has last taken from the outbox table.
type Table interface {
	// Load returns the state and the stored batch. The result might not be durable yet, and might come from a deposed
	// primary.
	Load() (State, Batch, error)
	// Save replaces the state and the stored batch, and returns once they are durable. It fails if the state is not
	// the one that this session has last loaded or written. After an error, the outcome is unknown.
	Save(State, Batch) error
	// Peek returns the visible rows that have the lowest ids.
	Peek() (Batch, error)
	// Take is like Save, for the batch that the last Peek returned. It also deletes the rows of that batch, in the
	// same transaction.
	Take(State, Batch) error
}

// Stream is a session that has claimed the stream.
type Stream interface {
	// Renew fails if there has been a later claim.
	Renew() error
	// Mark returns the id, the term and the time of an entry, which together identify the entry (see the type Mark).
	// The entry must not lie beyond the claim's tail, which is the stream's last entry at the time of the claim.
	Mark(entry int64) (Mark, error)
	// Stage checks a batch, and buffers it as the entries that follow the given entry id. It returns the Mark that the
	// last of these entries is going to have. Either that entry is committed with exactly this Mark, or none of the
	// entries is appended.
	Stage(after int64, batch Batch) (Mark, error)
	// Commit appends the staged entries. After an error, the outcome is unknown until the next claim of the stream.
	Commit() error
}

// A Relay moves batches from a table to a stream under one claim. After any error, start again with new sessions and a
// new claim.
//
// For example, if the process dies after Take but before Commit, the next relay finds that the stream ends with
// State.After, and appends the stored batch. Simply appending first and deleting afterwards would append the rows
// twice after a crash in between.
type Relay struct {
	Table  Table
	Stream Stream
	Claim  Claim
}

// Resume finishes the work of the previous relay. The stream then ends with the End of the returned state.
func (r Relay) Resume() (State, error) {
	state, batch, err := r.load()
	if err != nil {
		return State{}, err
	}
	if state.Stream != "" && state.Stream != r.Claim.Stream {
		return State{}, r.conflict(state) // do not write the state, which would fence the relay of the right stream
	}
	if state.Stream != "" || r.Claim.Tail.Entry == 0 {
		state.Stream, state.Name = r.Claim.Stream, r.Claim.Name
	}
	// Write before comparing. A deposed primary still answers reads, and its old state would look like lost commits.
	// But it cannot commit, so this write fails there.
	state.Term = r.Claim.Term
	if err := r.Table.Save(state, batch); err != nil {
		return State{}, err
	}
	switch {
	case r.Claim.Tail.is(state.End):
		return state, nil
	case r.Claim.Tail.is(state.After):
		return r.deliver(state, batch, r.Table.Save)
	}
	return State{}, r.conflict(state)
}

// Move moves one batch, and reports whether the table had any rows. If the table had none, Move drops the stored batch,
// so that PostgreSQL keeps no values of rows that are in the stream already.
func (r Relay) Move(state State) (_ State, moved bool, err error) {
	batch, err := r.Table.Peek()
	if err != nil {
		return State{}, false, err
	}
	if len(batch.Rows) == 0 {
		state, err = r.Forget(state)
		return state, false, err
	}
	state.After = state.End
	state, err = r.deliver(state, batch, r.Table.Take)
	return state, true, err
}

// Forget drops the stored batch. The state must come from Resume or Move. If no batch is stored, Forget writes nothing.
func (r Relay) Forget(state State) (State, error) {
	if state.After == state.End {
		return state, nil
	}
	state.After = state.End
	return state, r.Table.Save(state, Batch{})
}

// Accept replaces Resume when an operator has decided to go on despite a Conflict. It takes the stream as it is. The
// stored batch is appended unless the stream is known to have it.
func (r Relay) Accept() (State, error) {
	old, batch, err := r.load()
	if err != nil {
		return State{}, err
	}
	arrived, err := r.has(old.End)
	if err != nil {
		return State{}, err
	}
	state := State{Stream: r.Claim.Stream, Name: r.Claim.Name, Term: r.Claim.Term, After: r.Claim.Tail, End: r.Claim.Tail}
	if arrived || len(batch.Rows) == 0 {
		return state, r.Table.Save(state, Batch{})
	}
	return r.deliver(state, batch, r.Table.Save)
}

// load returns the stored state and batch. It renews the claim after reading them, which proves that no later relay has
// written them. Without the renewal, this could happen:
//
//  1. Relay A claims the stream, which ends at entry 5, and is then paused.
//  2. Relay B claims the stream, and relays up to entry 9.
//  3. Relay A loads B's state, and concludes that the stream has lost four entries.
//
// Comparing terms would not do, because a stream's terms go backwards if its cluster is restarted from disk snapshots.
func (r Relay) load() (State, Batch, error) {
	state, batch, err := r.Table.Load()
	if err != nil {
		return State{}, Batch{}, err
	}
	return state, batch, r.Stream.Renew()
}

// deliver appends a batch after the entry state.After. It first calls the function store, which makes the batch
// durable in PostgreSQL (O2, O5).
func (r Relay) deliver(state State, batch Batch, store func(State, Batch) error) (_ State, err error) {
	if state.End, err = r.Stream.Stage(state.After.Entry, batch); err != nil {
		return State{}, err
	}
	if err := store(state, batch); err != nil {
		return State{}, err
	}
	return state, r.Stream.Commit()
}

func (r Relay) has(expected Mark) (bool, error) {
	if expected.Entry > r.Claim.Tail.Entry {
		return false, nil
	}
	found, err := r.Stream.Mark(expected.Entry)
	return found.is(expected), err
}

func (r Relay) conflict(state State) (err error) {
	c := &Conflict{State: state, Claim: r.Claim}
	if c.HasAfter, err = r.has(state.After); err != nil {
		return err
	}
	if c.HasEnd, err = r.has(state.End); err != nil {
		return err
	}
	return c
}
