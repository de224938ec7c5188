// Package verify has the relations behind the command walle verify: walle.verify(), walle.verify_archive() and walle.verify_node.
// It only turns the findings of the engine and the archive into rows, and owns no state. The caller of Node checks the role's
// rights; the other two check those on their stream.
//
// To test it: go test ./pgfront/verify ./pgfront ./sqltests
package verify
