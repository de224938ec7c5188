package storesim

import (
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// faults are the operations that Break can make fail while the store is open.
var faults = [...]fault{
	func(op errorfs.Op) bool { return isLog(op) && isChange(op) },
	func(op errorfs.Op) bool { return isLog(op) && isSync(op) },
	func(op errorfs.Op) bool {
		return isLog(op) && (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpRename)
	},
	func(op errorfs.Op) bool { return isTable(op) && op.Kind == errorfs.OpCreate },
	func(op errorfs.Op) bool { return isTable(op) && op.Kind == errorfs.OpFileWrite },
	func(op errorfs.Op) bool { return isTable(op) && isSync(op) },
	func(op errorfs.Op) bool { return isManifest(op) && op.Kind == errorfs.OpFileWrite },
	func(op errorfs.Op) bool { return isManifest(op) && isSync(op) },
	func(op errorfs.Op) bool { return isTable(op) && op.Kind == errorfs.OpFileReadAt },
}

// nth makes the nth change from now fail. It never selects reads: Pebble panics if a read
// fails at the end of its Open, while it collects statistics of tables.
func nth(n int) fault {
	return func(op errorfs.Op) bool {
		if changeThatMatters(op) {
			n--
		}
		return n == 0
	}
}
