package local

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/resp"
)

// Parameters are the names and values that CONFIG GET shows.
type Parameters map[string]string

// DefaultParameters returns Ringmain's own parameters that do not depend on the configuration.
func DefaultParameters() Parameters {
	return Parameters{
		"cluster-enabled":    "no",
		"latency-tracking":   "no",
		"proto-max-bulk-len": strconv.Itoa(resp.MaxBulk),
	}
}

// parameters returns all parameters for CONFIG GET. If Ringmain and the servers have a parameter with the same name,
// the result has the value of Ringmain.
func (a *Answers) parameters(c *Call) Parameters {
	all := c.Settings.parameters()
	all["databases"] = strconv.Itoa(c.Session.Databases())
	maps.Copy(all, a.Parameters)
	for name, p := range changeable {
		all[name] = strconv.FormatInt(a.Records.get(p.changeableSetting), 10)
	}
	return all
}

// configGet answers CONFIG GET pattern [pattern …]. If no parameter matches and no server has returned its settings,
// the reply is the first error from a server.
func configGet(a *Answers, c *Call) {
	all := a.parameters(c)
	found := map[string]string{}
	for _, pattern := range c.Args[2:] {
		if len(pattern) > maxPattern { // longer than any name
			continue
		}
		if !bytes.ContainsAny(pattern, "[*?") { // a plain name is returned as the client wrote it
			if value, ok := all[strings.ToLower(string(pattern))]; ok {
				found[string(pattern)] = value
			}
			continue
		}
		for name, value := range all {
			if command.MatchGlob(pattern, []byte(name), true) {
				found[name] = value
			}
		}
	}
	if failure := c.Settings.errorReply(); len(found) == 0 && failure != nil {
		c.Out = append(c.Out, failure...)
		return
	}
	c.mapping(len(found))
	for _, name := range slices.Sorted(maps.Keys(found)) {
		c.bulk(name)
		c.bulk(found[name])
	}
}

// configSet answers CONFIG SET parameter value [parameter value …]. If one parameter cannot be changed, the command
// changes nothing. Immutable parameters can be set to the value that they already have.
func configSet(a *Answers, c *Call) {
	values, failure := a.checkPairs(c, nil)
	if failure != nil {
		c.Out = append(c.Out, failure...)
		return
	}
	a.Records.set(values)
	c.SettingsChanged = true
	c.ok()
}

// PlanConfigSet checks a CONFIG SET for which SetsOnServers is true, and changes nothing. It returns the error reply, or else the
// names and values for the servers, and a function that sets Ringmain's own parameters.
func (a *Answers) PlanConfigSet(c *Call) (forServers []string, apply func(), failure []byte) {
	values, failure := a.checkPairs(c, dataSettings)
	if failure != nil {
		return nil, nil, failure
	}
	for pair := range slices.Chunk(c.Args[2:], 2) {
		switch {
		case !dataSettings[strings.ToLower(string(pair[0]))]:
		case len(pair[1]) > maxSetting:
			return nil, nil, configSetError(pair[0], fmt.Sprintf("argument must be at most %d bytes", maxSetting))
		default:
			forServers = append(forServers, string(pair[0]), string(pair[1]))
		}
	}
	return forServers, func() { a.Records.set(values) }, nil
}

// checkPairs returns the new values of Ringmain's own parameters, or the error reply of CONFIG SET. onServers has the further
// parameters that can change.
func (a *Answers) checkPairs(c *Call, onServers map[string]bool) (values map[changeableSetting]int64, failure []byte) {
	pairs := c.Args[2:]
	if len(pairs)%2 != 0 {
		return nil, redcon.AppendError(nil, resp.TextSyntax)
	}
	if failure := a.checkNames(c, pairs, onServers); failure != nil {
		return nil, failure
	}
	return parseValues(pairs)
}

// checkNames returns the error reply for the first parameter that CONFIG SET cannot change, or nil if there is none.
// The slice pairs has the name of each parameter, followed by its new value.
func (a *Answers) checkNames(c *Call, pairs [][]byte, onServers map[string]bool) []byte {
	all := a.parameters(c)
	seen := map[string]bool{}
	for i := 0; i < len(pairs); i += 2 {
		name := strings.ToLower(string(pairs[i]))
		value, known := all[name]
		_, canChange := changeable[name]
		switch {
		case !known && serverSettings[name] && c.Settings.errorReply() != nil:
			return c.Settings.errorReply()
		case !known:
			return resp.AppendQuotedError(nil, "ERR Unknown option or number of arguments for CONFIG SET - '", pairs[i], "'")
		case !canChange && !onServers[name] && !SameSetting(name, value, string(pairs[i+1])):
			return configSetError(pairs[i], "can't set immutable config")
		case seen[name]:
			return configSetError(pairs[i], "duplicate parameter")
		}
		seen[name] = true
	}
	return nil
}

// parseValues returns the new values of the parameters that can be changed. If a value is invalid, it returns the error
// reply instead.
func parseValues(pairs [][]byte) (values map[changeableSetting]int64, failure []byte) {
	values = map[changeableSetting]int64{}
	for i := 0; i < len(pairs); i += 2 {
		p, canChange := changeable[strings.ToLower(string(pairs[i]))]
		if !canChange {
			continue
		}
		n, ok := resp.ParseInteger(pairs[i+1])
		switch {
		case !ok:
			return nil, configSetError(pairs[i], "argument couldn't be parsed into an integer")
		case n < p.least || n > p.most:
			return nil, configSetError(pairs[i], fmt.Sprintf("argument must be between %d and %d inclusive", p.least, p.most))
		}
		values[p.changeableSetting] = n
	}
	return values, nil
}

// configSetError returns the error reply of CONFIG SET for one of its parameters.
func configSetError(name []byte, reason string) []byte {
	return resp.AppendQuotedError(nil, "ERR CONFIG SET failed (possibly related to argument '", name, "') - "+reason)
}
