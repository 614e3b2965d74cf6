package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"

	"ringmain/internal/localserver"
	"ringmain/internal/serverinfo"
)

// Note names something that a restore leaves out.
type Note struct {
	// Text has whole sentences.
	Text string
	// IsLoss is set if the pool may lack something that the server of the files had in the end.
	IsLoss bool
	// OfCounters is set if the backup has counters, which a new quorum needs before any application uses it.
	OfCounters bool
}

// notes belongs to a file, and is shared by the copies of its Input.
type notes struct {
	list []Note
	// These add to the list when the file is first loaded.
	inspection, clock sync.Once
}

func (n *notes) add(isLoss bool, format string, args ...any) {
	n.list = append(n.list, Note{Text: fmt.Sprintf(format, args...), IsLoss: isLoss})
}

// Notes returns what a restore leaves out. It is complete once a Gate has offered each file, and must not be called during an offer.
func (inputs Inputs) Notes() (all []Note) {
	for _, in := range inputs {
		if in.notes != nil {
			all = append(all, in.notes.list...)
		}
	}
	return all
}

// inspector is the account with which this process asks a local server. That of the proxy may not list indexes.
const inspector = "inspector"

// inspect notes what a file has besides live keys and functions. s has loaded it.
func (in Input) inspect(ctx context.Context, s *localserver.Server, password string) error {
	conn, err := connectLocal(ctx, s, inspector, password)
	if err != nil {
		return err
	}
	defer conn.close()
	text, err := conn.do("INFO", "persistence", "modules")
	if err != nil {
		return err
	}
	info := serverinfo.Info(text)
	if expired := info.Number("rdb_last_load_keys_expired"); expired > 0 && in.log == nil { // a replay has dropped some of them
		in.notes.add(false, "%s has keys that have expired since, %d in all, and these are left out.", in.Path, expired)
	}
	modules := addedModules(info)
	if len(modules) == 0 {
		return nil
	}
	indexes, err := conn.tryList("FT._LIST")
	if err != nil {
		return err
	}
	if len(indexes) > 0 {
		in.notes.add(true, "The search indexes in %s are left out: %s. Create them again with FT.CREATE.", in.Path, quoteAll(indexes))
	}
	file, _, err := openRegular(in.location())
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	types, err := moduleAuxTypes(interruptibleReader{ctx, file})
	if len(types) > 0 {
		in.notes.add(true, "The data that modules keep outside of keys in %s, such as indexes, is left out: %s. Set it up again (modules: %s).",
			in.Path, quoteAll(types), quoteAll(modules))
	}
	return err
}

// addedModules returns a server's modules without the built-in ones, which save nothing but keys.
func addedModules(info serverinfo.Info) (names []string) {
	for field, value := range info.Fields() {
		name, _, _ := strings.Cut(strings.TrimPrefix(value, "name="), ",")
		if field == "module" && name != "vectorset" && name != "lua" {
			names = append(names, name)
		}
	}
	return names
}

func quoteAll(names []string) string {
	var quoted []string
	for _, name := range slices.Sorted(slices.Values(names)) {
		quoted = append(quoted, strconv.Quote(name))
	}
	return strings.Join(quoted, ", ")
}

// moduleAuxTypes returns the names of the module types that have records outside of keys in an RDB file. No command tells these. It
// searches for the beginning of such a record, so a value that looks like one costs a needless note.
func moduleAuxTypes(file io.Reader) (names []string, _ error) {
	const (
		// A record has its opcode, the type's id as a 64-bit length, whether it precedes or follows the keys, and its first field.
		opening, length      = "\xf7\x81", 13
		unsigned, lastOpcode = 2, 5
		before, after        = 1, 2
		maxNames             = 64
	)
	in := bufio.NewReaderSize(file, bufferSize)
	for {
		window, err := in.Peek(bufferSize)
		for rest := window; ; rest = rest[1:] {
			at := bytes.Index(rest, []byte(opening))
			if at < 0 || len(rest)-at < length {
				break
			}
			rest = rest[at:]
			if rest[10] != unsigned || rest[11] != before && rest[11] != after || rest[12] > lastOpcode {
				continue
			}
			if name := moduleTypeName(binary.BigEndian.Uint64(rest[2:])); len(names) < maxNames && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if err == io.EOF {
			return names, nil
		} else if err != nil {
			return nil, err
		}
		_, _ = in.Discard(len(window) - length + 1) // these are in the buffer
	}
}

// moduleTypeName decodes an id, which begins with nine characters of six bits.
func moduleTypeName(id uint64) string {
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
	name := make([]byte, 9)
	for i := range name {
		name[i] = alphabet[id>>58]
		id <<= 6
	}
	return string(name)
}
