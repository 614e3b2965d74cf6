package router

// Split has keys grouped by place. The method Snapshot.Split fills it. Use the same Split for many
// requests: it keeps its memory, so later requests usually allocate nothing. The zero value is ready
// for use. A Split keeps about 12 bytes for each key of the largest request so far, so drop it after a
// huge request. It must not be used concurrently. The results of its methods are valid until the next
// call of Snapshot.Split.
type Split struct {
	groups  []group
	byKey   []int32 // the group of each key
	ordered []int32 // the numbers of the keys, one group after the other
	// The groups are in linked lists, and heads has the head of each list. heads[s] is the list of server
	// s, with one group for each database. For a Redis Cluster, there is one group for each hash slot
	// instead: heads[servers+h] is the list of hash slot h. A head is the index of the newest group in
	// the list, plus one. It is 0 if the list is empty.
	heads   []int32
	servers int // the number of servers
}

// group has the keys of one place.
type group struct {
	place Place
	next  int32 // the index of the next group in the linked list, plus one; 0 in the last group of the list
	end   int32 // the end of the group in Split.ordered, which is also the start of the next group
}

// Split groups keys by their places. scope says which pools the client can reach. The keys are args[0], args[step],
// args[2*step] and so on. For example, step is 1 if all arguments are keys, and 2 if the arguments are
// pairs of a key and a value. Keys are numbered from 0 in this order, and repeated keys count separately.
// database is the one that the client has selected, see PickIn. Split does not keep args.
//
// The time that Split takes depends only on the number of keys, and not on the number of groups.
func (s *Snapshot) Split(into *Split, scope Scope, database int, args [][]byte, step int) {
	s.BeginSplit(into)
	for i := 0; i < len(args); i += step {
		into.add(s.PickIn(scope, database, args[i]))
	}
	into.order()
}

// BeginSplit prepares a Split that groups keys one by one: call SplitKey for each key. After that, only
// the methods Groups and Place of this Split can be used.
func (s *Snapshot) BeginSplit(into *Split) { into.reset(len(s.Servers)) }

// SplitKey adds a key and returns its group.
func (s *Snapshot) SplitKey(into *Split, scope Scope, database int, key []byte) int32 {
	return into.count(s.PickIn(scope, database, key))
}

// Groups returns the number of groups. They are numbered from 0, in the order of their first keys.
func (b *Split) Groups() int { return len(b.groups) }

// Keys returns the number of keys.
func (b *Split) Keys() int { return len(b.byKey) }

// Place returns the place of group g.
func (b *Split) Place(g int) Place { return b.groups[g].place }

// KeysOf returns the numbers of the keys in group g, in ascending order. The result must not be
// modified.
func (b *Split) KeysOf(g int) []int32 {
	begin := int32(0)
	if g > 0 {
		begin = b.groups[g-1].end
	}
	return b.ordered[begin:b.groups[g].end]
}

// GroupOf returns the group of key i. To merge replies in the order of the keys, go through all
// keys and take the next reply of each key's group.
func (b *Split) GroupOf(i int) int { return int(b.byKey[i]) }

// reset empties the Split, and keeps its memory. It only clears the heads that were used.
func (b *Split) reset(servers int) {
	for _, g := range b.groups {
		*b.head(g.place) = 0
	}
	if b.servers != servers {
		b.heads, b.servers = make([]int32, servers), servers
	}
	b.groups, b.byKey = b.groups[:0], b.byKey[:0]
}

// head returns the element of heads for a place.
func (b *Split) head(p Place) *int32 {
	if p.HashSlot == 0 {
		return &b.heads[p.Server]
	}
	if len(b.heads) == b.servers {
		b.heads = append(b.heads, make([]int32, HashSlots)...)
	}
	return &b.heads[b.servers+int(p.HashSlot)-1]
}

// add adds the next key to its group.
func (b *Split) add(p Place) { b.byKey = append(b.byKey, b.count(p)) }

// count finds the group for a place, adds one to the number of its keys, and returns the group. Until
// order is called, the field end has this number.
func (b *Split) count(p Place) int32 {
	head := b.head(p)
	g := *head
	for g != 0 && b.groups[g-1].place != p {
		g = b.groups[g-1].next
	}
	if g == 0 {
		b.groups = append(b.groups, group{place: p, next: *head})
		g = int32(len(b.groups))
		*head = g
	}
	b.groups[g-1].end++
	return g - 1
}

// order fills b.ordered, and sets the end of each group. Before the call, group.end is the number of
// keys in the group.
func (b *Split) order() {
	if cap(b.ordered) < len(b.byKey) {
		b.ordered = make([]int32, len(b.byKey), cap(b.byKey))
	}
	b.ordered = b.ordered[:len(b.byKey)]
	begin := int32(0)
	for i := range b.groups {
		g := &b.groups[i]
		count := g.end
		g.end = begin // the loop below increases it for each key of the group
		begin += count
	}
	for key, g := range b.byKey {
		end := &b.groups[g].end
		b.ordered[*end] = int32(key)
		*end++
	}
}
