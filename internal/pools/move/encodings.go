package move

import (
	"maps"
	"slices"
	"strconv"
)

// Encodings has the settings by which a server packs values, as far as they differ from the defaults. They can change the memory of the
// same keys tenfold. It is nil if they are not known.
type Encodings map[string]int64

var defaultEncodings = Encodings{
	"hash-max-listpack-entries": 512, "hash-max-listpack-value": 64,
	"zset-max-listpack-entries": 128, "zset-max-listpack-value": 64,
	"set-max-listpack-entries": 128, "set-max-listpack-value": 64, "set-max-intset-entries": 512,
	"list-max-listpack-size": -2, "list-compress-depth": 0,
}

// IsValid reports whether Encodings from outside has only such settings.
func (e Encodings) IsValid() bool {
	for name := range e {
		if _, isKnown := defaultEncodings[name]; !isKnown {
			return false
		}
	}
	return true
}

// readEncodings asks a server, which need not permit that. No reply may be pending.
func (p *party) readEncodings() Encodings {
	p.send(append([]string{"CONFIG", "GET"}, slices.Sorted(maps.Keys(defaultEncodings))...)...)
	settings := p.next()
	if len(settings.list()) == 0 {
		return nil
	}
	own := Encodings{}
	for name, usual := range defaultEncodings {
		if value, err := strconv.ParseInt(settings.field(name).text(), 10, 64); err == nil && value != usual {
			own[name] = value
		}
	}
	return own
}
