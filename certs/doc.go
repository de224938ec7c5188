// Package certs issues the certificates of a cluster, and holds the certificates of a running node. They are files
// of one directory:
//
//	ca.crt          the certificates of the CA. All nodes and clients have this file
//	ca.key          signs new certificates. No node needs it
//	node.n1.crt     the certificate of node n1, for its clients and for other nodes
//	node.n1.key
//	user.app.crt    the certificate of a client that is the role app
//	user.app.key
//	user.app.pk8    the same key for JDBC
//
// The extended key usage says what a certificate is for: with serverAuth it is a node's, otherwise a user's. So
// neither can be used as the other. Start with Set.Verify; Directory reloads the files, and its Watch ends
// connections whose CA has been retired.
//
// To test it: go test ./certs
package certs
