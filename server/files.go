package server

import (
	"cmp"
	"fmt"
)

// fileShare divides the process's limit of open files among the node's parts. Each client connection uses one file.
type fileShare struct {
	limit       int // limit of the process
	store       int
	connections int
	perPort     int // limit for HTTP connections, and also for connections to the peer port from non-members
}

const (
	connectionsDefault = 2000
	connectionsLeast   = 10
	connectionsMost    = 1 << 20
	// reservedConnections is the number of connections that are reserved for the operator.
	reservedConnections = 3

	storeFilesMost  = 4096 // more would not make the store faster
	storeFilesLeast = 64
	// otherFiles is the number of files reserved for everything else: links to other nodes, the database's log, the
	// index of keys, clients that are being refused, and perPortLeast connections each for the HTTP port and the peer
	// port.
	otherFiles   = 128
	perPortLeast = 32
	perPortMost  = 128
)

// shareFiles divides a limit of open files. If connections is 0, clients get half of the files that are not reserved,
// up to connectionsDefault.
func shareFiles(limit, connections int) (fileShare, error) {
	least, free := cmp.Or(connections, connectionsLeast), limit-otherFiles
	if free-least < storeFilesLeast {
		return fileShare{}, fmt.Errorf("%d connections need %d open files, and this process may have %d. "+
			"Raise that limit (ulimit -n, LimitNOFILE of systemd), or give a smaller --max-connections", least, least+storeFilesLeast+otherFiles, limit)
	}
	if connections == 0 {
		connections = max(least, min(connectionsDefault, free/2, free-storeFilesLeast))
	}
	store := min(storeFilesMost, free-connections)
	perPort := min(perPortMost, perPortLeast+(free-connections-store)/2)
	return fileShare{limit: limit, store: store, connections: connections, perPort: perPort}, nil
}
