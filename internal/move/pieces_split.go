package move

import "slices"

// A piece is split if its elements are larger than expected, or if its taker has no room for all of them at once.

// leastSplit is the size of the elements, in bytes, below which a split gains nothing.
const leastSplit = 256

// wordsPerElement has the commands whose arguments after the key are elements.
var wordsPerElement = map[string]int{"RPUSH": 1, "SADD": 1, "HSET": 2, "ZADD": 2}

// extent returns by how much commands can increase the length of a key, and their size.
func extent(commands [][]string) (elements, bytes int64) {
	for _, command := range commands {
		if each := wordsPerElement[command[0]]; each > 0 {
			elements += int64((len(command) - 2) / each)
		} else {
			elements += added(command, nil)
		}
		for _, word := range command[2:] {
			bytes += int64(len(word))
		}
	}
	return elements, bytes
}

// halve returns two lists of commands that together have the effect of one, or nil for a single element.
func halve(commands [][]string) (first, second [][]string) {
	if half := len(commands) / 2; half > 0 {
		return slices.Clip(commands[:half]), commands[half:]
	}
	name, key, words := commands[0][0], commands[0][1], commands[0][2:]
	if each := wordsPerElement[name]; each > 0 && len(words) >= 2*each {
		half := len(words) / each / 2 * each
		return withElements(name, key, words[:half]), withElements(name, key, words[half:])
	}
	if (name == "SET" || name == "APPEND") && len(words[0]) > 1 {
		half := len(words[0]) / 2
		return [][]string{{name, key, words[0][:half]}}, [][]string{{"APPEND", key, words[0][half:]}}
	}
	return nil, nil
}

// canSplit reports whether the writes of the present piece have halves that may fit where the whole does not.
func (it *item) canSplit() bool {
	if _, bytes := extent(it.writes); bytes <= leastSplit {
		return false
	}
	first, _ := halve(it.writes)
	return first != nil
}

// storeHalves executes the writes of a piece that can be split. No reply may be pending.
func (c *Copier) storeHalves(it *item) {
	first, second := halve(it.writes)
	c.storeInParts(it, first)
	c.storeInParts(it, second)
}

// storeInParts executes the writes of a piece in parts that fit into the taker's room. No reply may be pending.
func (c *Copier) storeInParts(it *item, commands [][]string) {
	if it.refusal != "" || c.failure() != nil {
		return
	}
	it.writes = commands
	c.look([]*item{it})
	it.demand = pieceDemand(it)
	if !it.to.room.fitsFirst(it.demand) && it.canSplit() {
		c.storeHalves(it)
		return
	}
	c.storeWhole([]*item{it})
}
