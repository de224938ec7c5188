package copying

import (
	"context"
	"slices"

	"github.com/walle-log/walle/pgfront/failure"
	"github.com/walle-log/walle/pgfront/session"
	"github.com/walle-log/walle/pgfront/wire"
	"github.com/walle-log/walle/query/memory"
)

// Between two messages, a COPY keeps the rows of its next chunk, the rows that wait for their serial numbers, and
// buffers as large as its largest message or row. That is about a megabyte with ordinary rows, and the client may leave
// the COPY open for as long as it likes. So the COPY counts this memory before each read that may block. If the node is
// short of memory, the COPY writes its rows to the spool early and drops its buffers. It does not wait for memory, but
// it fails if the spool cannot take the rows.
//
// A COPY cannot drop some of its memory, such as the connection's buffer, and that memory adds up when a thousand COPYs
// are open. So a COPY borrows that memory before it begins. The memory that is guaranteed for loans covers more than a
// hundred COPYs, however short of memory the node is. Any further COPY waits for room, and fails if the node is or gets
// well beyond its limit.
//
// Rows that have no spool stay in the transaction's group, which Session.AddRow counts and may refuse.

// copyUncounted is how much a COPY may keep in memory even on a node that is short of memory, so that a small COPY
// never needs a file.
const copyUncounted = 32 << 10

// copyInputBytes is the loan of an open COPY: the buffers of its connection and its socket, and the beginning of a row.
const copyInputBytes = 256 << 10

// borrowInput borrows the memory for an open COPY, and may wait for it. The caller must repay in.loan.
func (in *copyIn) borrowInput(ctx context.Context) error {
	in.session.Reserved().Release() // avoid a deadlock: the COPYs that we wait for may need this memory for a long row
	// Some drivers send their rows without waiting for the node's request, so even a COPY that waits fills its socket.
	if err := in.loan.Demand(copyInputBytes); err != nil {
		return err
	}
	return failure.Ended(ctx, in.loan.Await(ctx, copyInputBytes))
}

// limitMemory accounts for the COPY's memory, and frees it if necessary. It is called before a read that may wait for
// the client.
func (in *copyIn) limitMemory(ctx context.Context) error {
	if in.loan != nil {
		if err := in.loan.Check(); err != nil {
			return in.at(err)
		}
	}
	account, bytes := in.session.Account(), in.freeableBytes()
	if bytes <= copyUncounted {
		return nil
	}
	yields := account.Role().ShouldYield() && (in.spool == nil || in.spool.hasRoom())
	if !yields && (bytes <= in.kept.Bytes() || in.kept.Keep(account, bytes) == nil) {
		return nil
	}
	return in.freeMemory(ctx)
}

// freeableBytes estimates what freeMemory would free. It leaves out the long row that is arriving, which has a loan.
func (in *copyIn) freeableBytes() int64 {
	const copies = 2 // the input, and the fields that were made of it
	bytes := copies * int64(in.largestInput)
	if len(in.rest) > wire.ShortMax {
		bytes = max(0, bytes-in.session.Account().Borrowed(memory.Message))
	}
	if in.typed != nil {
		bytes += in.typed.waiting.Bytes()
	}
	if in.spool != nil {
		bytes += int64(in.group.Bytes() + session.RowOverhead*in.group.Len())
	}
	return bytes
}

func (in *copyIn) freeMemory(ctx context.Context) error {
	if in.typed != nil {
		if err := in.typed.flush(ctx); err != nil {
			return in.at(err)
		}
		clear(in.typed.values)
	}
	if in.spool != nil {
		if err := in.spoolGroup(); err != nil {
			return in.at(err)
		}
		in.group.FreeList()
		in.block = nil
	}
	in.reader.FreeBuffers()
	in.decoder.FreeBuffers()
	in.place.Text, in.place.Value = nil, nil
	in.rest, in.largestInput = slices.Clone(in.rest), 0
	in.kept.Release()
	return nil
}
