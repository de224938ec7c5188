// Package verify has the relations behind the command walle verify: walle.verify(), walle.verify_archive() and
// walle.verify_node. It only turns the findings of the engine and the archive into rows, and owns no state. The caller
// of Node must check the role's rights. The other two relations check the role's rights on their stream themselves.
//
// To test it: go test ./pgfront/verify ./pgfront ./sqltests
package verify
