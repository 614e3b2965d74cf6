package move

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"

	"ringmain/resp"
)

// Beside the connection to the server that has loaded a file, a restore has one that the command itself answers, on the same port. This
// file has its protocol. The command and the proxy can be of different releases, so a change needs another greeting.
const (
	// FileGreeting begins such a connection, with the password and the pool's Encodings in JSON. The reply is FileFacts in JSON.
	FileGreeting = "RINGMAIN.FILE"
	// FileNames and FileValues take a database, a cursor and a count, like SCAN. The reply has the next cursor, and a string of
	// SavedKeys. Only those of FileValues have dumps.
	FileNames, FileValues = "NAMES", "VALUES"
)

// FileFacts is what the command knows about a file.
type FileFacts struct {
	// Lists is set if the command answers FileNames and FileValues.
	Lists bool `json:"lists"`
	// Disjoint is set if no key is in two of the files.
	Disjoint bool `json:"disjoint"`
	// Memory and Limit are the used_memory and the maxmemory of the server that has written it, or 0.
	Memory int64 `json:"memory"`
	Limit  int64 `json:"limit"`
	// LimitOf is the node that has written it, if its backup does not record the Limit.
	LimitOf string `json:"limit_of"`
	// Largest is the length of its longest element or string that goes in one piece, or 0 if that is not known.
	Largest int64 `json:"largest"`
	// TTLExcess is by how many milliseconds its TTLs are too long at least, because the clock of its writer was ahead.
	TTLExcess int64 `json:"ttl_excess"`
	// Release is that of the server that has written it, as in serverinfo.Info, or "".
	Release string `json:"release"`
	// Encodings is those of the server that has loaded it.
	Encodings Encodings `json:"encodings"`
	// Overdrafts has the results of StrayHome.Overdraft, by node.
	Overdrafts map[string]int64 `json:"overdrafts"`
}

// SavedKey is a key in a file.
type SavedKey struct {
	Name []byte
	// Expires is in Unix milliseconds, or 0.
	Expires int64
	// Size is a rough guess at the memory of the value, in bytes. It is 0 if the key must be read from the server.
	Size int64
	// Dump is the value, for RESTORE.
	Dump []byte
}

// Append appends the key to a reply's string.
func (k SavedKey) Append(b []byte) []byte {
	for _, n := range [...]int64{k.Expires, k.Size, int64(len(k.Name)), int64(len(k.Dump))} {
		b = binary.AppendUvarint(b, uint64(n))
	}
	return append(append(b, k.Name...), k.Dump...)
}

// cutSavedKey reads the first key in a reply's string. The key shares the bytes of b.
func cutSavedKey(b []byte) (k SavedKey, rest []byte, ok bool) {
	var numbers [4]int64
	for i := range numbers {
		n, length := binary.Uvarint(b)
		if length <= 0 || int64(n) < 0 {
			return k, nil, false
		}
		numbers[i], b = int64(n), b[length:]
	}
	expires, size, name, dump := numbers[0], numbers[1], numbers[2], numbers[3]
	if name > int64(len(b)) || dump > int64(len(b))-name || size > maxReply {
		return k, nil, false
	}
	return SavedKey{Name: b[:name], Expires: expires, Size: size, Dump: b[name : name+dump]}, b[name+dump:], true
}

// savedFile is a source of a restore, with the connection to its command.
type savedFile struct {
	FileFacts
	command *link
	// server has loaded the file, and also gets the errors of command.
	server *party
	// reads says whether the homes and their replicas read its format, by their indexes.
	reads []formatVerdict
}

type formatVerdict byte

const (
	formatUnknown formatVerdict = iota
	formatAccepted
	formatRefused
)

// greetFiles connects to the command, once for each file. The caller must call closeFiles.
func (h *Homing) greetFiles() {
	c := h.c
	h.encodings = make([]Encodings, len(c.parties))
	for _, t := range c.takers {
		h.encodings[t.index] = t.readEncodings()
	}
	encodings, _ := json.Marshal(leastCompact(h.encodings)) // a map of numbers
	for _, s := range h.sources {
		g := c.parties[s.Server]
		f := &savedFile{command: dial(c.ctx, c.host, g.Server), server: g, reads: make([]formatVerdict, len(c.parties))}
		h.files = append(h.files, f)
		f.command.awaitOpen()
		f.command.send(FileGreeting, g.Way.password(), string(encodings))
		if json.Unmarshal([]byte(f.command.next().text()), &f.FileFacts) != nil {
			f.FileFacts = FileFacts{}
		}
		g.stop(f.command.err)
		g.fileRelease = f.Release
		g.ttlExcess, g.savesElementTTLs = max(0, f.TTLExcess), hasElementTTLs(g.info("keyspace"))
	}
}

func (h *Homing) closeFiles() {
	for _, f := range h.files {
		f.command.close()
	}
}

// isListed reports whether the keys of a turn come from readPage.
func (h *Homing) isListed(at *turn) bool { return h.files != nil && h.files[at.source].Lists }

// isDisjoint reports whether each source has one Pass, and no key is in two.
func (h *Homing) isDisjoint() bool {
	return h.files != nil && h.files[0].Disjoint && len(h.passes) == len(h.files)
}

// readPage calls visit for the next keys of a turn, and advances it. The command reads the following page meanwhile, so a turn must end
// before another of the same file begins. visit may keep the bytes.
func (h *Homing) readPage(at *turn, visit func(SavedKey)) {
	f := h.files[at.source]
	command := FileValues
	if h.preview {
		command = FileNames
	}
	ask := func() {
		f.command.sendAhead(command, strconv.Itoa(at.database), at.cursor, strconv.Itoa(h.c.host.Board.Batch()))
	}
	if at.cursor == "0" {
		ask()
	}
	answer := f.command.takeAhead()
	f.server.stop(f.command.err)
	page := answer.list()
	if len(page) != 2 {
		f.server.stop(fmt.Errorf("the file %q cannot be read: %.200s", f.server.Name, answer.refusal()))
		return
	}
	if at.advance(page[0].text()); !at.ended {
		ask()
	}
	keys, ok := resp.Bulk(page[1])
	examined := int64(0)
	for ; ok && len(keys) > 0; examined++ {
		var k SavedKey
		if k, keys, ok = cutSavedKey(keys); ok && !IsReserved(k.Name) && h.passes[at.pass].has(k.Name) {
			visit(k)
		}
	}
	if !ok {
		f.server.stop(fmt.Errorf("the command that offers the file %q has sent an invalid reply", f.server.Name))
	}
	h.c.host.Board.Update(func(s *Status) { s.Examined += examined })
}
