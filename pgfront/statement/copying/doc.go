// Package copying plans and runs COPY. It owns the rows of a COPY FROM until they enter the transaction's
// session.Group, or a session.Bulk appends them. Package copyformat reads and writes the formats, and package pgfront
// reads and writes the messages.
//
//	plan.go, options.go            Plan
//	client.go                      all that a COPY can do with the connection
//	in.go, columns.go, form.go     read rows from the client, and make entries of them
//	memory.go                      what an open COPY may keep meanwhile
//	end.go                         commits them, with spool.go, keys.go, room.go and groups.go if they are many
//	out.go                         COPY TO
//	restore.go, restore_roles.go   the statements of walle restore
//
// To test it: go test ./pgfront/statement/copying ./pgfront ./sqltests
package copying
