package admin

import (
	"regexp"
	"slices"
	"strings"

	"ringmain/internal/api"
	"ringmain/internal/wording"
)

// wordings has sentences for the log messages that the rules of sentenceOf would not tell well. {name} stands for a detail.
var wordings = map[string]string{
	"listening":                         "Ringmain accepts clients at {address}",
	"no longer listening":               "Ringmain no longer accepts clients at {address}",
	"serving HTTP":                      "Ringmain serves HTTP at {address}, as {as}",
	"stopping":                          "Ringmain is stopping",
	"configuration changed":             "the setting {key} has changed from {before} to {after}",
	"configuration reloaded":            "the configuration was reloaded",
	"configuration not reloaded":        "the configuration was not reloaded",
	"reloading the configuration":       "Ringmain reloads its configuration",
	"request of an operator executed":   "an operator's request for {request} was executed",
	"request of an operator refused":    "an operator's request for {request} was refused",
	"request of an operator failed":     "an operator's request for {request} has failed",
	"the change has a cost":             "a change has a cost: {cost}",
	"primary found":                     "the primary of node {node} of pool {pool} is at {address}",
	"primary has moved":                 "the primary of node {node} of pool {pool} has moved from {from} to {to}",
	"primary is out":                    "the primary of node {node} of pool {pool}, at {address}, is out",
	"a replica becomes the primary":     "replica {replica} becomes the primary of node {node} of pool {pool}",
	"the node has a new primary":        "node {node} of pool {pool} has a new primary at {address}",
	"connection to server lost":         "Ringmain has lost a connection to a server of node {node} of pool {pool}",
	"commands have waited for a server": "commands have waited for node {node} of pool {pool} for up to {longest}",
	"cluster found":                     "pool {pool} is a Redis Cluster with the primaries {primaries}",
	"servers found in DNS":              "DNS gives pool {pool} the servers {servers}",
	"keys begin to move":                "about {keys} keys ({size}) of pool {pool} begin to move",
	"the move has ended":                "the move in pool {pool} ({change}) has ended as {outcome}",
	"client disconnected":               "client {client} was disconnected",
	"client cut off":                    "client {client} was cut off",

	"a replica becomes the primary, as planned": "replica {replica} becomes the primary of node {node} of pool {pool}, as planned",
}

// subjects replace the first words of other messages, if these have the details. The first one that fits counts.
var subjects = [][2]string{
	{"server of a quorum ", "server {server} of quorum {quorum} "},
	{"server ", "node {node} of pool {pool} "},
	{"replica ", "replica {replica} of node {node} of pool {pool} "},
	{"the node ", "node {node} of pool {pool} "},
	{"the pool ", "pool {pool} "},
	{"pool is ", "pool {pool} is "},
	{"pool ", "pool {pool} was "},
	{"a member of the Raft cluster ", "member {member} of the Raft cluster "},
	{"sentinel ", "sentinel {sentinel} "},
	{"cannot ", "Ringmain cannot "},
}

var (
	placeholder   = regexp.MustCompile(`\{\w+\}`)
	nameOfReplica = regexp.MustCompile(`./.+:\d+$`)
	// causes are the details that explain an event, and internals those that only a reader of the log needs.
	causes    = []string{"reason", "because", "cause", "why", "note"}
	internals = []string{"epoch", "term", "falls", "run_id", "loops", "kind", "query", "attempt", "tls", "pending"}
)

// withSentences returns a copy of the events in which each has its Sentence.
func withSentences(events []api.Event) []api.Event {
	events = slices.Clone(events)
	for i := range events {
		events[i].Sentence = sentenceOf(events[i])
	}
	return events
}

// sentenceOf tells a log message with its subject's name first, then its causes, and its other details in parentheses.
func sentenceOf(e api.Event) string {
	text, rest := mainClause(e)
	var others []string
	for _, detail := range rest {
		name, value := detail[0], detail[1]
		switch {
		case value == "" || slices.Contains(internals, name):
		case slices.Contains(causes, name) && strings.Contains(text, ": "):
			text = strings.TrimRight(text, ".") + "; " + value
		case slices.Contains(causes, name):
			text += ": " + value
		default:
			others = append(others, strings.ReplaceAll(name, "_", " ")+": "+value)
		}
	}
	if len(others) > 0 {
		text = strings.TrimRight(text, ".") + " (" + strings.Join(others, ", ") + ")"
	}
	return wording.Sentence(text)
}

// mainClause returns the event's message with names in it, and the details that it leaves out.
func mainClause(e api.Event) (string, [][2]string) {
	if template, found := wordings[e.Text]; found {
		if text, rest, complete := fill(template, e.Details); complete {
			return text, rest
		}
	}
	for _, s := range subjects {
		if predicate, found := strings.CutPrefix(e.Text, s[0]); found {
			if subject, rest, complete := fill(s[1], e.Details); complete {
				if s[0] == "server " && isOfReplica(e) {
					subject = "server" + strings.TrimPrefix(subject, "node")
				}
				return subject + predicate, rest
			}
		}
	}
	return e.Text, e.Details
}

// isOfReplica reports whether an event's detail "node" names a replica of a pass-through pool, as in a/10.0.0.2:6379.
func isOfReplica(e api.Event) bool {
	return slices.ContainsFunc(e.Details, func(d [2]string) bool { return d[0] == "node" && nameOfReplica.MatchString(d[1]) })
}

// fill replaces the placeholders in a wording, and returns the other details. A node's name also stands for its address.
func fill(template string, details [][2]string) (text string, rest [][2]string, complete bool) {
	complete = true
	text = placeholder.ReplaceAllStringFunc(template, func(p string) string {
		i := slices.IndexFunc(details, func(d [2]string) bool { return "{"+d[0]+"}" == p })
		if i < 0 {
			complete = false
			return p
		}
		return details[i][1]
	})
	rest = slices.DeleteFunc(slices.Clone(details), func(d [2]string) bool {
		return strings.Contains(template, "{"+d[0]+"}") || d[0] == "address" && strings.Contains(template, "{node}")
	})
	return text, rest, complete
}
