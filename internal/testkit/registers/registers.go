// Package registers does in Go what the scripts of package counter do on a server, so that simulations are fast. That package's
// TestModelMatchesScriptsOnRealServer compares the two.
package registers

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"ringmain/internal/consensus/voting"
)

// These repeat the stored format and the replies of package counter, whose tests import this one.
const (
	clientRegister, floorKey, refillKey = "__ringmain:c:", "__ringmain:r:floor", "__ringmain:refill"
	noBallot                            = "0000000000000000.0000000000000000"
	ballotLen                           = len(noBallot)
	rejected, succeeded, full           = 0, 1, 2
)

// Acceptor simulates a server. Only one goroutine may use it.
type Acceptor struct {
	Keys map[string]string
	// Process is the run id.
	Process string
	// NoPromises makes the acceptor ignore its promises, for a mutant.
	NoPromises bool
}

// New returns an empty server.
func New() *Acceptor { return &Acceptor{Keys: map[string]string{}} }

// Run executes a script of package counter, without its guard.
func (a *Acceptor) Run(s *voting.Script, keys, args []string) []voting.Value {
	switch s.Name {
	case "counter prepare":
		return a.prepare(keys[0], args[0], args[1], args[2])
	case "counter accept":
		return a.accept(keys[0], args[0])
	case "counter read":
		r := a.Keys[keys[0]]
		return reply(succeeded, r[min(ballotLen, len(r)):min(87, len(r))])
	case "counter text":
		r := a.Keys[keys[0]]
		if r != "" && r[ballotLen:2*ballotLen] == args[0] {
			return reply(succeeded, args[0])
		}
		return reply(succeeded, r[min(ballotLen, len(r)):])
	case "counter promise":
		var v []voting.Value
		for _, name := range keys {
			v = append(v, a.promise(name, args[0])...)
		}
		return v
	case "counter propose":
		var v []voting.Value
		for i, name := range keys {
			answer := a.accept(name, args[0]+args[i+1])
			v = append(v, voting.Value{Int: answer[0].Int})
		}
		return v
	}
	return a.runForRepair(s, keys, args)
}

// reply returns the values of a script's reply: a number, perhaps followed by a text.
func reply(status int64, text ...string) []voting.Value {
	v := make([]voting.Value, 1, 2)
	v[0].Int = status
	for _, s := range text {
		v = append(v, voting.Value{Text: s})
	}
	return v
}

// following returns the ballot with the number after that of ballot, and with the incarnation of the ballot by. It returns "" at the end
// of an epoch.
func following(ballot, by string) string {
	n, _ := strconv.ParseUint(ballot[:16], 16, 64)
	if (n+1)>>48 != n>>48 {
		return ""
	}
	digits := strconv.FormatUint(n+1, 16)
	return noBallot[:16-len(digits)] + digits + by[16:]
}

// prepare promises a ballot for a register, or a higher one. It replaces open promises up to the ballot replaces. If maxKeys is "0", there is no limit.
func (a *Acceptor) prepare(register, ballot, replaces, maxKeys string) []voting.Value {
	r, exists := a.Keys[register]
	if !exists {
		if floor, ok := a.Keys[floorKey]; ok && floor >= ballot {
			return reply(rejected, floor)
		}
		if limit, _ := strconv.Atoi(maxKeys); limit > 0 && len(a.Keys) >= limit {
			return reply(full)
		}
		a.Keys[register] = ballot + noBallot
		return reply(succeeded, a.Keys[register])
	}
	promise, accepted := r[:ballotLen], r[ballotLen:2*ballotLen]
	isOpen := promise != following(accepted, accepted) && promise[17:] != noBallot[17:]
	if isOpen && promise > replaces && !a.NoPromises {
		return reply(rejected, promise)
	}
	if promise >= ballot && !a.NoPromises {
		if ballot = following(promise, ballot); ballot == "" {
			return reply(rejected, promise)
		}
	}
	a.Keys[register] = ballot + r[ballotLen:]
	if ballot[17:] == noBallot[17:] {
		return reply(succeeded)
	}
	return reply(succeeded, a.Keys[register])
}

// promise promises exactly this ballot for a register, unless it or a higher one was promised.
func (a *Acceptor) promise(register, ballot string) []voting.Value {
	r, exists := a.Keys[register]
	switch {
	case !exists && a.Keys[floorKey] >= ballot:
		return reply(rejected, a.Keys[floorKey])
	case !exists:
		a.Keys[register] = ballot + noBallot
		return reply(succeeded, "")
	case r[:ballotLen] >= ballot && !a.NoPromises:
		return reply(rejected, r[:ballotLen])
	}
	a.Keys[register] = ballot + r[ballotLen:]
	return reply(succeeded, r[ballotLen:])
}

// accept writes a register unless a ballot was promised that is higher than the accepted one in content.
func (a *Acceptor) accept(register, content string) []voting.Value {
	promise := a.Keys[floorKey]
	if r, exists := a.Keys[register]; exists {
		promise = r[:ballotLen]
	}
	if promise > content[ballotLen:2*ballotLen] && !a.NoPromises {
		return reply(rejected, promise)
	}
	a.Keys[register] = content
	return reply(succeeded)
}

// runForRepair executes one of the scripts that only repairs use.
func (a *Acceptor) runForRepair(s *voting.Script, keys, args []string) []voting.Value {
	switch s.Name {
	case "counter begun":
		return []voting.Value{{Text: a.Keys[refillKey]}}
	case "counter floor":
		a.Keys[floorKey], a.Keys[refillKey] = args[0], args[0]
		return nil
	case "counter filled":
		delete(a.Keys, refillKey)
		return nil
	case "counter scan":
		v := []voting.Value{{Text: a.Process}, {Text: "0"}}
		for _, name := range slices.Sorted(maps.Keys(a.Keys)) {
			if strings.HasPrefix(name, clientRegister) || strings.HasPrefix(name, "__ringmain:r:") && name != floorKey {
				v = append(v, voting.Value{Text: name})
			}
		}
		return page(v, args)
	case "counter missing":
		var v []voting.Value
		for _, name := range keys {
			if r := a.Keys[name]; r[:min(ballotLen, len(r))] < args[0] {
				v = append(v, voting.Value{Text: name})
			}
		}
		return v
	case "counter copy":
		for i, name := range keys {
			r := a.Keys[name]
			if r[min(ballotLen, len(r)):min(2*ballotLen, len(r))] <= args[i+1][:ballotLen] {
				a.Keys[name] = args[0] + args[i+1]
			}
		}
		return nil
	}
	panic("the model does not know the script " + s.Name)
}

// page returns one part of a scan's result. all is the complete result: the run id and a cursor, followed by the names.
// args are the arguments of scanScript, which select the part. The returned cursor is that of the next part.
func page(all []voting.Value, args []string) []voting.Value {
	from, _ := strconv.Atoi(args[0])
	count, _ := strconv.Atoi(args[1])
	list := all[min(2+from, len(all)):]
	cursor := "0"
	if len(list) > count {
		list, cursor = list[:count], strconv.Itoa(from+count)
	}
	return append([]voting.Value{all[0], {Text: cursor}}, list...)
}
