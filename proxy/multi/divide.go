package multi

import (
	"ringmain/internal/command"
	"ringmain/proxy/fanout"
	"ringmain/proxy/locate"
	"ringmain/proxy/scripts"
	"ringmain/resp"
	"ringmain/router"
)

// argumentsPerKey returns 2 for MSET, 1 for other requests that can be divided by key, and otherwise 0.
func argumentsPerKey(cmd *command.Command, args [][]byte) int {
	switch {
	case cmd.Policy == command.SumInts, cmd.Policy == command.MultiGet:
		return 1
	case cmd.Policy == command.MultiSet && command.EachKeyHasValue(args):
		return 2
	}
	return 0
}

// checkDivisible fills keys for a command of a transaction that may be split. Other commands' keys do not matter.
func (tx *Transaction) checkDivisible(c scripts.Checker, keys *locate.Keys, cmd *command.Command, args [][]byte) {
	if argumentsPerKey(cmd, args) == 0 {
		c.Check(keys, cmd, args)
	} else {
		c.Find(keys, cmd, args)
		if keys.Mixed = false; keys.IsApart() {
			keys.Text, tx.spread = "", true
		}
	}
	if keys.Mixed {
		c.CountKeys(keys, cmd, args)
	} else if argumentsPerKey(cmd, args) == 0 {
		c.NoteAnchored(keys, cmd, args)
	}
	tx.spread = tx.maySpread(c.Snapshot) || keys.Found && tx.isElsewhere(keys.Place)
}

// maySpread reports whether EXEC must divide the transaction to find out where its keys are.
func (tx *Transaction) maySpread(snapshot *router.Snapshot) bool {
	return tx.spread || !tx.watches && !tx.whole && tx.Placed && tx.epoch != snapshot.Epoch
}

// division has a client's transaction as one transaction for each place.
type division struct {
	parts   []*Transaction // in the order of their first commands; Placed is set in those with keys
	byPlace map[router.Place]int32
	sources []source       // for each command in the parts, in the client's order
	places  []router.Place // of the keys
	isPlain bool
	refused bool // a key's pool does not split the transaction
}

// source says which parts have the reply to a command.
type source struct {
	part   int32
	pieces *pieces // replaces part if the command's own keys are at several places
}

// pieces describes a command such as MSET that was divided by key.
type pieces struct {
	how   fanout.Command
	parts []int32   // the part that executes each piece
	keys  [][]int32 // the numbers of each piece's keys
}

// divide divides tx by the current places of its keys, and changes nothing. It returns nil if keys have moved, so that
// a command can no longer be executed. Messages are in no part, because they wait until all parts have succeeded.
func divide(s Client, tx *Transaction) *division {
	d, c := &division{byPlace: map[router.Place]int32{}, isPlain: !tx.notPlain}, s.Checker()
	var args [][]byte
	for i := range tx.Queued {
		q := &tx.Queued[i]
		if q.Local() || q.Publish != nil {
			continue
		}
		args = command.ArgumentsOf(args[:0], tx.Request(q))
		var keys locate.Keys
		var part int32
		switch c.Find(&keys, q.Cmd, args); {
		case keys.IsApart() && argumentsPerKey(q.Cmd, args) > 0:
			d.addPieces(c, q.Cmd, args)
			continue
		case keys.Text != "" || keys.Found && c.OptionError(q.Cmd, args, keys.Place) != "":
			return nil
		case keys.Found:
			part = d.partOf(c, keys.First)
		case q.script != nil && q.script.anchored:
			part = d.partOf(c, nil)
		default:
			part = d.partAt(s.AnyPlace())
		}
		d.sources = append(d.sources, source{part: part})
		to := d.parts[part]
		to.Add(q.Cmd, &resp.Request{Raw: tx.Request(q)}, nil)
		to.addScript(q.script)
	}
	return d
}

// partAt returns the index of the part for a place, which it adds if necessary.
func (d *division) partAt(p router.Place) int32 {
	part, ok := d.byPlace[p]
	if !ok {
		part = int32(len(d.parts))
		d.byPlace[p], d.parts = part, append(d.parts, &Transaction{Place: p})
	}
	return part
}

// partOf is partAt for the place of a key.
func (d *division) partOf(c scripts.Checker, key []byte) int32 {
	part := d.partAt(c.Place(key))
	if tx := d.parts[part]; !tx.Placed {
		tx.Placed, d.places = true, append(d.places, tx.Place)
		d.refused = d.refused || !c.Splits(key, d.isPlain)
	}
	return part
}

// addPieces gives each part a command with those keys of a request that are at its place.
func (d *division) addPieces(c scripts.Checker, cmd *command.Command, args [][]byte) {
	step, p := argumentsPerKey(cmd, args), &pieces{how: fanout.Command{Kind: fanout.KindOf(cmd), Writes: cmd.MayWrite()}}
	byPart := map[int32]int32{}
	for k := range (len(args) - 1) / step {
		part := d.partOf(c, args[1+k*step])
		piece, ok := byPart[part]
		if !ok {
			piece = int32(len(p.parts))
			byPart[part], p.parts, p.keys = piece, append(p.parts, part), append(p.keys, nil)
		}
		p.keys[piece], p.how.Order = append(p.keys[piece], int32(k)), append(p.how.Order, piece)
	}
	var r resp.Request
	for piece, part := range p.parts {
		r.Raw = fanout.AppendRequest(r.Raw[:0], args[0], args[1:], step, p.keys[piece])
		d.parts[part].Add(cmd, &r, nil)
	}
	d.sources = append(d.sources, source{pieces: p})
}
