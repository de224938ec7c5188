package segment

import "math/bits"

// rankList collects the ranks of a draft, and sorts them. In most ranks only the first word is nonzero. So the later
// words are stored separately, and take no memory until one of them is nonzero.
type rankList struct {
	items []rankItem
	rest  [len(Rank{}) - 1][]uint64 // the later words, indexed by the entry's offset; a missing word is zero

	width     int // the width of the widest rank
	last      Rank
	unordered bool // some rank was lower than the rank before it
}

// rankItem is an entry with one word of its rank. That is the first word, except during a sort.
type rankItem struct {
	word   uint64
	offset int
}

func (l *rankList) add(r *Rank, offset int) {
	l.items = append(l.items, rankItem{r[0], offset})
	l.unordered, l.last = l.unordered || r.below(&l.last), *r
	l.width = max(l.width, r.width())
	for i, word := range r[1:] {
		if word == 0 {
			continue
		}
		if l.rest[i] == nil {
			l.rest[i] = make([]uint64, 0, cap(l.items))
		}
		for len(l.rest[i]) < offset {
			l.rest[i] = append(l.rest[i], 0)
		}
		l.rest[i] = append(l.rest[i], word)
	}
}

// further returns word n+1 of an entry's rank.
func (l *rankList) further(n, offset int) uint64 {
	if offset < len(l.rest[n]) {
		return l.rest[n][offset]
	}
	return 0
}

// write writes the sorted list.
func (l *rankList) write(w *sortedWriter) {
	if l.unordered {
		l.sort(l.items, make([]rankItem, len(l.items)), 0)
	}
	for _, item := range l.items {
		r := Rank{item.word, l.further(0, item.offset), l.further(1, item.offset), l.further(2, item.offset)}
		all := r.Bytes()
		w.next().set(all[:], item.offset)
	}
	w.finish()
}

// sort sorts items by their ranks. Each item must hold word n of its rank, and all ranks must agree in the earlier
// words. Items with equal ranks keep their order.
func (l *rankList) sort(items, spare []rankItem, n int) {
	sortByWord(items, spare)
	if 8*(n+1) >= l.width {
		return
	}
	for len(items) > 1 {
		word, equal := items[0].word, 1
		for equal < len(items) && items[equal].word == word {
			equal++
		}
		if tied := items[:equal]; equal > 1 {
			for i := range tied {
				tied[i].word = l.further(n, tied[i].offset)
			}
			l.sort(tied, spare, n+1)
			for i := range tied {
				tied[i].word = word
			}
		}
		items = items[equal:]
	}
}

// sortByWord is a stable radix sort that begins with the highest bit in which the words differ. So a common prefix
// costs nothing. The low bits cost nothing either if the high bits already tell the words apart.
func sortByWord(items, spare []rankItem) {
	const digitBits, fewItems = 8, 32
	if len(items) <= fewItems {
		for i, item := range items {
			for ; i > 0 && items[i-1].word > item.word; i-- {
				items[i] = items[i-1]
			}
			items[i] = item
		}
		return
	}
	var differing uint64
	for _, item := range items {
		differing |= item.word ^ items[0].word
	}
	if differing == 0 {
		return
	}
	shift := max(bits.Len64(differing)-digitBits, 0)
	var next [1<<digitBits + 1]int32
	for _, item := range items {
		next[int(uint8(item.word>>shift))+1]++
	}
	for d := range 1 << digitBits {
		next[d+1] += next[d]
	}
	for _, item := range items {
		d := uint8(item.word >> shift)
		spare[next[d]] = item
		next[d]++
	}
	copy(items, spare)
	begin := int32(0)
	for _, end := range next[:1<<digitBits] {
		if end-begin > 1 {
			sortByWord(items[begin:end], spare)
		}
		begin = end
	}
}
