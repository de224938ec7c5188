// Package settings has the parameters that SET, SHOW and current_setting know, and their values in a session.
//
// A Table defines the parameters of a node: all of PostgreSQL's, most of which are only kept and shown for clients
// that set them, and a few of WALLE's own. A Session holds one client's values. It checks what SET asks for, undoes
// SET LOCAL and a rolled back SET when the transaction ends, and tells its Owner of every change. The modes of a
// transaction, such as READ ONLY, are settings too.
//
// Start at table.go, which lists the parameters that have an effect; a new one goes into ownSettings. A value that
// every statement reads is cached by Session.Apply.
//
// To test it: go test ./pgfront/settings ./pgfront ./sqltests
package settings
