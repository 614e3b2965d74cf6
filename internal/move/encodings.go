package move

import (
	"maps"
	"slices"
	"strconv"
)

// Encodings has the settings by which a server packs values, as far as they differ from the defaults. They can change the memory of the
// same keys tenfold. It is nil if they are not known.
type Encodings map[string]int64

// SharedIntegers is no setting of its own. It is 0 if a server evicts by use, because each small integer then needs its own object.
const SharedIntegers = "shared-integers"

var defaultEncodings = Encodings{
	"hash-max-listpack-entries": 512, "hash-max-listpack-value": 64,
	"zset-max-listpack-entries": 128, "zset-max-listpack-value": 64,
	"set-max-listpack-entries": 128, "set-max-listpack-value": 64, "set-max-intset-entries": 512,
	"list-max-listpack-size": -2, "list-compress-depth": 0, SharedIntegers: 1,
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
	p.send(append([]string{"CONFIG", "GET", "maxmemory", "maxmemory-policy"}, slices.Sorted(maps.Keys(defaultEncodings))...)...)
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
	if settings.field("maxmemory").text() != "0" && usageFor(settings.field("maxmemory-policy").text()) != "" {
		own[SharedIntegers] = 0
	}
	return own
}

// leastCompact returns the lowest known value of each setting, with which keys take the most memory.
func leastCompact(all []Encodings) Encodings {
	least := Encodings{}
	for name, usual := range defaultEncodings {
		var values []int64
		for _, e := range all {
			if value, differs := e[name]; differs {
				values = append(values, value)
			} else if e != nil {
				values = append(values, usual)
			}
		}
		if len(values) > 0 && slices.Min(values) != usual {
			least[name] = slices.Min(values)
		}
	}
	return least
}
