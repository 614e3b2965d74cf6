// Package serverinfo reads the texts in which a server describes itself: the replies to INFO and CLIENT LIST. It accepts any
// text. Results share the memory of the text.
package serverinfo

import (
	"iter"
	"net"
	"strconv"
	"strings"
)

// Info is the reply to INFO, or to a command with the same form, such as CLUSTER INFO.
type Info string

// Fields yields the name and the value of each field.
func (i Info) Fields() iter.Seq2[string, string] {
	return func(yield func(name, value string) bool) {
		for line := range strings.Lines(string(i)) {
			name, value, isField := strings.Cut(strings.TrimSpace(line), ":")
			if isField && !yield(name, value) {
				return
			}
		}
	}
}

// Text returns the value of a field, or "".
func (i Info) Text(name string) string {
	// Splitting each line for each field would be a large part of an idle coordinator's work.
	for rest := string(i); rest != ""; {
		at := strings.Index(rest, name)
		if at < 0 {
			break
		}
		var line string
		line, rest, _ = strings.Cut(rest[strings.LastIndexByte(rest[:at], '\n')+1:], "\n")
		if field, value, isField := strings.Cut(strings.TrimSpace(line), ":"); isField && field == name {
			return value
		}
	}
	return ""
}

// Number returns the value of a field, or 0.
func (i Info) Number(name string) int64 {
	n, _ := strconv.ParseInt(i.Text(name), 10, 64)
	return n
}

// Count returns the value of a field, or Unknown if it is missing, negative or no whole number.
func (i Info) Count(name string) int64 {
	digits := i.Text(name)
	if digits == "" { // ParseUint would allocate an error
		return Unknown
	}
	n, err := strconv.ParseUint(digits, 10, 63)
	if err != nil {
		return Unknown
	}
	return int64(n)
}

// Calls returns how often a command has succeeded, by the section commandstats. name is in lower case, such as "config|set".
func (i Info) Calls(name string) (calls int64) {
	for figure := range strings.SplitSeq(i.Text("cmdstat_"+name), ",") {
		key, digits, _ := strings.Cut(figure, "=")
		n, _ := strconv.ParseUint(digits, 10, 62) // 0 for anything but a count
		switch key {
		case "calls":
			calls += int64(n)
		case "failed_calls":
			calls -= int64(n)
		}
	}
	return max(0, calls)
}

// Errors returns how many error replies have had a code such as "MISCONF", by the section errorstats.
func (i Info) Errors(code string) int64 {
	first, _, _ := strings.Cut(i.Text("errorstat_"+code), ",")
	n, _ := strconv.ParseUint(strings.TrimPrefix(first, "count="), 10, 62) // 0 for anything but a count
	return int64(n)
}

// Replica is a line of the section replication, such as slave0:ip=10.0.0.2,port=6379,state=online,offset=70,lag=0.
type Replica struct {
	IP, Port string
	// State is such as wait_bgsave or online.
	State string
	// Online is set once the server has sent all of the full sync. The replica may still be loading it.
	Online bool
	// Offset is what the replica has acknowledged, or 0 if that is no number.
	Offset int64
	// Lag is how long ago it has acknowledged an offset, in whole seconds.
	Lag int64
}

// IsTool reports whether the connection only fetches a snapshot, as for a backup. It listens on no port.
func (r Replica) IsTool() bool { return r.Port == "0" }

// Address returns where the replica listens.
func (r Replica) Address() string { return net.JoinHostPort(r.IP, r.Port) }

// Replicas returns the connected replicas, whatever their state.
func (i Info) Replicas() []Replica {
	var replicas []Replica
	for _, value := range i.Fields() {
		if !strings.Contains(value, ",offset=") {
			continue
		}
		var r Replica
		for figure := range strings.SplitSeq(value, ",") {
			switch name, text, _ := strings.Cut(figure, "="); name {
			case "ip":
				r.IP = text
			case "port":
				r.Port = text
			case "state":
				r.State, r.Online = text, text == "online"
			case "offset":
				r.Offset, _ = strconv.ParseInt(text, 10, 64)
			case "lag":
				r.Lag, _ = strconv.ParseInt(text, 10, 64)
			}
		}
		replicas = append(replicas, r)
	}
	return replicas
}

// RunID returns the id of the server's process from the section server, or "".
func (i Info) RunID() string { return i.Text("run_id") }

// IsReplica reports whether the section replication says that the server is a replica.
func (i Info) IsReplica() bool {
	role := i.Text("role")
	return role == "slave" || role == "replica"
}

// Mode returns standalone, sentinel or cluster from the section server, or "".
func (i Info) Mode() string {
	if mode := i.Text("redis_mode"); mode != "" {
		return mode
	}
	return i.Text("server_mode") // Valkey
}

// Release returns the product and its own version from the section server, such as "valkey 9.0.3", or "".
func (i Info) Release() string {
	// Redis comes last, because the others also claim one of its versions.
	for _, field := range [...]string{"valkey_version", "dragonfly_version", "kvrocks_version", "redis_version"} {
		if version := i.Text(field); version != "" {
			return strings.TrimSuffix(field, "_version") + " " + version
		}
	}
	return ""
}

// Database is a line of the section keyspace, such as db0:keys=1,expires=0. Servers leave out empty databases.
type Database struct {
	Number int
	Keys   int64 // Unknown if the line has no such figure
	// figures is the text after the colon.
	figures string
}

// Figure returns a figure such as expires. n is 0 if it is negative or no whole number, and found is false if the line lacks it.
func (d Database) Figure(name string) (n int64, found bool) {
	for figure := range strings.SplitSeq(d.figures, ",") {
		key, digits, _ := strings.Cut(figure, "=")
		if key != name {
			continue
		}
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || n < 0 {
			return 0, true
		}
		return n, true
	}
	return 0, false
}

// Unknown stands for a figure that a server does not tell.
const Unknown = -1

// Databases yields the lines of the section keyspace.
func (i Info) Databases() iter.Seq[Database] {
	return func(yield func(Database) bool) {
		for name, figures := range i.Fields() {
			digits, hasPrefix := strings.CutPrefix(name, "db")
			if !hasPrefix {
				continue
			}
			number, err := strconv.ParseUint(digits, 10, 31)
			if err == nil && !yield(Database{Number: int(number), Keys: keysIn(figures), figures: figures}) {
				return
			}
		}
	}
}

func keysIn(figures string) int64 {
	first, _, _ := strings.Cut(figures, ",")
	digits, isCount := strings.CutPrefix(first, "keys=")
	n, err := strconv.ParseUint(digits, 10, 63)
	if !isCount || err != nil {
		return Unknown
	}
	return int64(n)
}

// AllKeys returns the number of keys in all databases, or Unknown if the section keyspace is missing or does not tell it.
func (i Info) AllKeys() int64 {
	if !strings.Contains(string(i), "# Keyspace") { // an empty server sends only the heading
		return Unknown
	}
	var keys int64
	for database := range i.Databases() {
		keys += database.Keys
		if database.Keys == Unknown || keys < 0 {
			return Unknown
		}
	}
	return keys
}

// Keys returns the number of keys in a database, or 0 if the section keyspace does not tell it.
func (i Info) Keys(database int) int64 {
	for d := range i.Databases() {
		if d.Number == database {
			return max(0, d.Keys)
		}
	}
	return 0
}
