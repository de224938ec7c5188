// Package copying plans and runs COPY. It owns the messages of the transfer, and the rows of a COPY FROM until they enter the
// transaction's session.Group, or a session.Bulk appends them. Package copyformat reads and writes the formats.
//
//	plan.go, options.go            Plan
//	in.go, columns.go, form.go     read rows from the client, and make entries of them
//	memory.go                      what an open COPY may keep meanwhile
//	end.go                         commits them, with spool.go, keys.go, room.go and groups.go if they are many
//	out.go                         COPY TO
//	restore.go, restore_roles.go   the statements of walle restore
package copying
