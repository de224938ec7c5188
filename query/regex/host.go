package regex

import "github.com/walle-log/walle/query/memory"

// A Host is the statement for which a pattern is compiled or searched.
type Host interface {
	// Interrupted is asked now and then during a search. Its error ends the search.
	Interrupted() error
	Room() memory.Room
}

// Upper estimates of the memory that a pattern takes, which is far more than its source.
const (
	treeBytesPerByte    = 256                     // for each byte of the source, including the parser's garbage
	searchBytesPerPlace = 32 + cacheBytesPerPlace // an automaton, the scratch space of a step, and the states
)

// reservation is memory of the node that is set aside for a large pattern. The zero value is none.
type reservation struct {
	node  *memory.Limit
	bytes int64
}

// reserve fails if the node has no room for the given number of bytes. A pattern of ordinary size reserves nothing,
// and so never fails.
func reserve(host Host, bytes int) (reservation, error) {
	if bytes < 1<<20 {
		return reservation{}, nil
	}
	r := reservation{host.Room().Node, int64(bytes)}
	if err := r.node.Reserve(r.bytes); err != nil {
		return reservation{}, err
	}
	return r, nil
}

func (r reservation) release() { r.node.Release(r.bytes) }
