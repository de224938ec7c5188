package client

import (
	"slices"
	"uuid"
)

// resultList holds the results of [Requests] in the order of their ids.
//
// Most ids are greater than all earlier ones. But a caller whose clock is a few seconds behind sends ids that belong far
// from the end, and one sorted slice would have to move all later results for each of them. So the list consists of
// short blocks, and an insertion moves only the rest of its block.
type resultList[R any] struct {
	blocks [][]requestResult[R] // none is empty
	size   int                  // the number of results in all blocks
}

type requestResult[R any] struct {
	ID     uuid.UUID `json:"id"`
	Result R         `json:"result"`
}

// resultsPerBlock is the length of a full block.
const resultsPerBlock = 256

// newResultList takes over a sorted slice.
func newResultList[R any](sorted []requestResult[R]) resultList[R] {
	return resultList[R]{slices.Collect(slices.Chunk(sorted, resultsPerBlock)), len(sorted)}
}

func (l *resultList[R]) clone() resultList[R] {
	blocks := make([][]requestResult[R], len(l.blocks))
	for i, block := range l.blocks {
		blocks[i] = slices.Clone(block)
	}
	return resultList[R]{blocks, l.size}
}

// all returns the results in a new slice.
func (l *resultList[R]) all() []requestResult[R] { return slices.Concat(l.blocks...) }

// search returns the place at which an id is, or belongs. The block is len(l.blocks) if the id is greater than all others.
func (l *resultList[R]) search(id uuid.UUID) (block, index int, found bool) {
	compareLast := func(b []requestResult[R], id uuid.UUID) int { return b[len(b)-1].ID.Compare(id) }
	if l.size == 0 || compareLast(l.blocks[len(l.blocks)-1], id) < 0 {
		return len(l.blocks), 0, false
	}
	block, _ = slices.BinarySearchFunc(l.blocks, id, compareLast)
	index, found = slices.BinarySearchFunc(l.blocks[block], id, func(r requestResult[R], id uuid.UUID) int { return r.ID.Compare(id) })
	return block, index, found
}

func (l *resultList[R]) find(id uuid.UUID) (result R, found bool) {
	block, index, found := l.search(id)
	if found {
		result = l.blocks[block][index].Result
	}
	return result, found
}

// add inserts a result, unless the list already has its id.
func (l *resultList[R]) add(id uuid.UUID, result R) {
	block, index, found := l.search(id)
	if found {
		return
	}
	if block == len(l.blocks) {
		if block == 0 || len(l.blocks[block-1]) >= resultsPerBlock {
			l.blocks = append(l.blocks, nil)
		}
		block = len(l.blocks) - 1
		index = len(l.blocks[block])
	}
	grown := slices.Insert(l.blocks[block], index, requestResult[R]{id, result})
	l.blocks[block] = grown
	l.size++
	if half := len(grown) / 2; len(grown) > resultsPerBlock {
		l.blocks = slices.Replace(l.blocks, block, block+1, grown[:half], slices.Clone(grown[half:]))
		clear(grown[half:])
	}
}

// removeFirst removes the result with the least id, and returns that id. The list must not be empty.
func (l *resultList[R]) removeFirst() uuid.UUID {
	first := l.blocks[0]
	id := first[0].ID
	clear(first[:1])
	l.blocks[0] = first[1:]
	if len(first) == 1 {
		l.blocks[0], l.blocks = nil, l.blocks[1:]
	}
	l.size--
	return id
}
