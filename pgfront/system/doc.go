// Package system has the relations of schema walle, which show the cluster to its operators: walle.nodes,
// walle.streams, walle.replicas and the others.
//
// A relation is a description of its columns and a function that lists its rows. Nothing is stored: the rows come
// from the catalog, or from other nodes if the query reads a column that needs them (by_stream.go). A session sees
// only the streams that its role may know of. Programs read these relations, so a column keeps its name and its
// place, and a new one goes at the end.
//
// Start at Relations, which lists them all. The functions walle.verify() and walle.backup() read entries as a
// SELECT does, and are in packages verify and reading.
//
// To test it: go test ./pgfront ./sqltests
package system
