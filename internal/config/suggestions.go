package config

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"
)

// unknownKey is called if the key of e is unknown, and returns a suggestion for the error message. entries has all
// entries of the mapping that contains e. If the operator probably meant a certain valid key, unknownKey prevents a
// second error, which would say that the valid key is missing.
func (d *decoder) unknownKey(e entry, entries []entry, path string, t reflect.Type) string {
	if len(d.problems) > maxProblemsShown {
		return "" // suggestions for thousands of keys would take long, and only the first errors are shown
	}
	key, _, _ := strings.Cut(e.key, ":") // if the space after the colon is missing, the key includes the value, which may be a password
	suggestion, probableKey := suggestKey(key, t)
	switch {
	case knownKey(key, t):
		suggestion = ": " + missingBlank(key)
	case path == "" && misplaced(e.value) != "":
		suggestion, probableKey = misplaced(e.value), "pools"
	case t == reflect.TypeFor[Node]() && probableKey == "":
		if text, _ := scalarText(e.value); isPort(text) {
			suggestion, probableKey = ": if it is the host of an address, remove the space after the colon", "address"
		} else if _, err := splitAddress(text); err == nil {
			suggestion, probableKey = `: if it is the name of a server, write {name: a, address: "127.0.0.1:6379"}`, "address"
		}
	}
	given := func(e entry) bool { return e.key == probableKey && !isNull(e.value) }
	if probableKey != "" && !slices.ContainsFunc(entries, given) {
		d.broken = append(d.broken, join(path, probableKey))
	}
	return suggestion
}

func isPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}

// suggestKey returns a suggestion for an unknown key of a structure, or "". The second result is the key that the operator
// probably meant, or "".
func suggestKey(key string, t reflect.Type) (suggestion, probableKey string) {
	index, names := fieldsOf(t)
	if i := slices.IndexFunc(names, func(name string) bool { return plainKey(name) == plainKey(key) }); i >= 0 {
		return fmt.Sprintf(": write %s", names[i]), names[i]
	}
	if first, rest, _ := strings.Cut(strings.ReplaceAll(key, "=", " "), " "); has(index, first) && rest != "" {
		return fmt.Sprintf(": a colon and a space must follow %s, as in %q", first, first+": …"), first
	}
	if other, known := otherKeys[t][plainKey(key)]; known {
		probableKey, _, _ = strings.Cut(other, ":")
		if !has(index, probableKey) {
			return ": " + other, ""
		}
		return ": write " + other, probableKey
	}
	if suggestion := suggestBelow(key, t); suggestion != "" {
		return suggestion, ""
	}
	if name := similar(key, names); name != "" {
		if has(index, name) {
			probableKey = name
		}
		return fmt.Sprintf(": write %s", name), probableKey
	}
	if places := placesOf(key); len(places) > 0 {
		return fmt.Sprintf(": it belongs to %s", strings.Join(places, " or ")), ""
	}
	if endOfNumber.MatchString(key) {
		return ": if it is the end of a number, write the number without commas", ""
	}
	return "", ""
}

// suggestBelow suggests log: {level: …} for the unknown key log_level, for example. It returns "" if no key one level
// deeper matches.
func suggestBelow(key string, t reflect.Type) string {
	index, names := fieldsOf(t)
	var parents []string
	for _, name := range names {
		field := t.Field(index[name]).Type
		if field.Kind() != reflect.Struct {
			continue
		}
		below, keys := fieldsOf(field)
		if has(below, key) {
			parents = append(parents, name)
		}
		for _, k := range keys { // the name of the section can be the first word, as in log_level, or the last, as in idle_timeout
			if joint := plainKey(key); joint == plainKey(name+k) || joint == plainKey(k+name) {
				return fmt.Sprintf(": write %s: {%s: …}", name, k)
			}
		}
	}
	if len(parents) == 0 {
		return ""
	}
	return fmt.Sprintf(": it belongs below %s, as in %s: {%s: …}", strings.Join(parents, " or "), parents[0], key)
}

// misplaced returns an explanation if an unknown key at the top level belongs elsewhere. value is the value of this
// key. The keys in it show where the unknown key belongs.
func misplaced(value *yaml.Node) string {
	below := keysBelow(value)
	switch {
	case has(below, "listen") && has(below, "servers"):
		return ": it is a pool of twemproxy: convert the file with `ringmain import nutcracker FILE`"
	case has(below, "pools"):
		return ": remove it, and the indentation of the lines below it"
	case hasServers(value):
		return ": if it is the name of a pool, indent it and the lines below it, to be part of pools"
	}
	return ""
}

// hasServers reports whether a value may be a pool or a quorum, or refers to one with an alias or a merge key.
func hasServers(value *yaml.Node) bool {
	if value.Kind == yaml.AliasNode {
		return true
	}
	below := keysBelow(value)
	return has(below, "nodes") || has(below, "embedded") || has(below, "<<")
}

// keysBelow returns the keys of a mapping. It does not resolve aliases.
func keysBelow(value *yaml.Node) map[string]int {
	keys := map[string]int{}
	for _, e := range writtenEntries(value) {
		keys[e.key]++
	}
	return keys
}

// endOfNumber matches what follows the comma in {request: 1,5s} or {clients: 10,000}.
var endOfNumber = regexp.MustCompile(`^\d{1,3}\w{0,3}$`)

func has[K comparable](keys map[K]int, key K) bool {
	_, known := keys[key]
	return known
}

// plainKey removes everything that may differ between spellings of a key: capitals, separators,
// invisible characters and a plural s.
func plainKey(key string) string {
	return strings.TrimSuffix(strings.Map(func(r rune) rune {
		if !unicode.IsLetter(r) && !unicode.IsDigit(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, key), "s")
}

// similar returns the names that contain key as a word, such as cert_file for cert. If there are none, or too many, key
// is probably a typing mistake. In this case, similar returns the name that is nearly the same as key. If there are
// several such names, or none, it returns "".
func similar(key string, names []string) string {
	var words, typos []string
	for _, name := range names {
		if strings.HasPrefix(name, key+"_") || strings.HasSuffix(name, "_"+key) {
			words = append(words, name)
		}
		if a, b := plainKey(key), plainKey(name); len(a) > 4 && len(a) < maxTypo && edits(a, b) <= min(len(a)/4, 2) {
			typos = append(typos, name)
		}
	}
	switch {
	case len(words) > 0 && len(words) < 5:
		return strings.Join(words, " or ")
	case len(typos) == 1:
		return typos[0]
	}
	return ""
}

// maxTypo is the maximum length of a key that is checked for typing mistakes.
const maxTypo = 32

// Misspells reports whether word, such as a command, is probably name with a typing mistake.
func Misspells(word, name string) bool {
	return len(word) < maxTypo && edits(strings.ToLower(word), name) <= min(len(name)/3, 2)
}

// edits returns the number of changes that turn a into b. Each change inserts, deletes or replaces a letter, or swaps
// two neighbouring letters.
func edits(a, b string) int {
	var before, last []int // the two rows above the current one, in a table of numbers of changes; row i is for the first i letters of a
	for i := 0; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		for j := range row {
			switch {
			case i == 0 || j == 0:
				row[j] = i + j
				continue
			case a[i-1] == b[j-1]:
				row[j] = last[j-1]
			default:
				row[j] = 1 + min(last[j-1], last[j], row[j-1])
			}
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}

// placesOf returns up to three places in docs/reference/configuration.md that have this key.
func placesOf(key string) []string {
	var places []string
	var walk func(t reflect.Type, path string)
	walk = func(t reflect.Type, path string) {
		switch t.Kind() {
		case reflect.Pointer:
			walk(t.Elem(), path)
		case reflect.Map:
			walk(t.Elem(), path+".NAME")
		case reflect.Slice:
			walk(t.Elem(), path+"[]")
		case reflect.Struct:
			index, names := fieldsOf(t)
			if has(index, key) && len(places) < 3 {
				places = append(places, strings.TrimPrefix(path, "."))
			}
			for _, name := range names {
				walk(t.Field(index[name]).Type, path+"."+name)
			}
		}
	}
	walk(reflect.TypeFor[Config](), "")
	if len(places) > 0 && places[0] == "" {
		places[0] = "the top level"
	}
	return places
}

// otherKeys has the keys that Redis, other proxies and client libraries use for their settings, in the form that
// plainKey returns. The value for each key says what to write in Ringmain's configuration: another key of the same
// structure, or a short piece of advice.
var otherKeys = map[reflect.Type]map[string]string{
	reflect.TypeFor[Config](): {
		"worker": "loops", "thread": "loops", "iothread": "loops", "workerproces": "loops", "maxconnection": "limits: {clients: …}",
		"logging": "log", "logfile": toStandardError, "pidfile": inForeground, "daemonize": inForeground,
		"ssl": listenerTLS, "tl": listenerTLS, "tlsport": listenerTLS, "unixsocket": aListener, "timeout": "timeouts",

		"staticresource": "the file is for Envoy", "service": "the file is for Docker Compose",
		"apiversion": "the file is for Kubernetes, and only the configuration in it belongs here",
		"listen":     aListener, "bind": aListener, "port": aListener, "addres": aListener,
		"server": aPool, "backend": aPool, "upstream": aPool, "cluster": aPool, "host": aPool,
		"requirepas": anAccount, "password": anAccount, "auth": anAccount,
		"maxclient": "limits: {clients: …}", "clientconnection": "limits: {clients: …}",
		"metric": "admin: {probe_address: …}",
		"otel":   "tracing", "opentelemetry": "tracing", "otlp": "tracing", "telemetry": "tracing",
	},
	reflect.TypeFor[Listener](): {
		"cert": "tls: {cert_file: FILE, key_file: FILE}", "certificate": "tls: {cert_file: FILE, key_file: FILE}",
		"timeout": "write timeouts: {client_idle: 5m} at the top level", "user": "write " + anAccount + " at the top level",

		"bind": hostPortKey, "listen": hostPortKey, "host": hostPortKey, "ip": hostPortKey, "port": hostPortKey, "url": hostPortKey,
		"ssl": "tls", "maxclient": "write limits: {clients: …} at the top level",
		"password": "write " + anAccount + " at the top level", "requirepas": "write " + anAccount + " at the top level",
	},
	reflect.TypeFor[Pool](): {
		"addres": "nodes", "listener": "write " + aListener + " at the top level", "name": "leave it out, the name is the key above",
		"user": anAuth, "masterauth": anAuth, "readtimeout": "timeouts: {request: 1s}", "servertimeout": "timeouts: {request: 1s}",
		"maxconnection": oneConnection, "connection": oneConnection, "poolsize": oneConnection, "serverconnection": oneConnection,
		"readonly": "reads", "readfrom": "reads", "readpolicy": "reads", "preferreplica": "reads",
		"healthcheck": "health", "check": "health", "probe": "health", "onfailure": "on_node_down", "eject": "on_node_down",
		"mastername": "write master: NAME in each of nodes", "slave": "write replicas: [ADDRESS] in each of nodes",
		"port": "write the port in the address of each node",

		"server": "nodes", "host": "nodes", "addresse": "nodes", "backend": "nodes", "member": "nodes", "upstream": "nodes",
		"redisauth": anAuth, "requirepas": anAuth, "redisdb": "database", "db": "database", "ssl": "tls",
		"autoejecthost": "on_node_down", "failover": "on_node_down", "onnodefail": "on_node_down",
		"listen": "write " + aListener + " at the top level", "algorithm": "distribution", "balance": "distribution",
		"redi": "leave it out, all servers are Redis servers",
	},
	reflect.TypeFor[Node](): {
		"hostname": hostPortKey, "uri": hostPortKey, "addr": hostPortKey, "alias": "name", "label": "name",
		"username": "write " + anAuth + " in the pool, next to nodes", "ssl": nodeTLS, "tl": nodeTLS,
		"timeout": "write timeouts: {request: 1s} in the pool, next to nodes",

		"host": hostPortKey, "ip": hostPortKey, "port": hostPortKey, "url": hostPortKey, "server": hostPortKey, "endpoint": hostPortKey,
		"id": "name", "slave": "replicas",
		"password": "write " + anAuth + " in the pool, next to nodes", "auth": "write " + anAuth + " in the pool, next to nodes",
	},
	reflect.TypeFor[User](): {
		"pwd": "password", "namespace": "key_prefix", "key": "key_prefix", "command": "access",

		"user": "name", "username": "name", "login": "name", "pas": "password", "secret": "password",
		"role": "access", "permission": "access", "right": "access", "acl": "access", "mode": "access",
	},
	reflect.TypeFor[Auth](): {"user": "username", "name": "username", "login": "username", "pas": "password", "secret": "password"},
	reflect.TypeFor[Admin](): {
		"metric": "probe_address", "prometheu": "probe_address", "metricsport": "probe_address", "metricsaddres": "probe_address",

		"port": hostPortKey, "host": hostPortKey, "listen": hostPortKey, "bind": hostPortKey,
		"enabled": `address: "" to turn it off, or leave it out`, "token": "token_file", "password": "token_file",
	},
	reflect.TypeFor[ListenerTLS](): {
		"certificate": "cert_file", "crt": "cert_file", "privatekey": "key_file", "ca": "client_ca_file", "cafile": "client_ca_file",
		"cacert": "client_ca_file", "enabled": "leave it out, cert_file and key_file turn TLS on",
	},
	reflect.TypeFor[PoolTLS](): {
		"certificate": "cert_file", "crt": "cert_file", "privatekey": "key_file", "cacert": "ca_file", "sni": "server_name",
		"enabled": "leave it out, tls: {} is enough to turn TLS on", "insecure": unverified, "insecureskipverify": unverified,
		"skipverify": unverified,
	},
	reflect.TypeFor[Route](): {
		"key": "prefix", "pattern": "prefix", "match": "prefix", "target": "pool", "to": "pool", "destination": "pool",
		"cluster": "pool", "upstream": "pool",
	},
	reflect.TypeFor[Lock]():     {"prefix": "keys", "pattern": "keys", "match": "keys"},
	reflect.TypeFor[Counter]():  {"prefix": "keys", "pattern": "keys", "match": "keys"},
	reflect.TypeFor[Quorum]():   {"server": "nodes", "host": "nodes", "addresse": "nodes", "member": "nodes"},
	reflect.TypeFor[Sentinel](): {"node": "addresses", "server": "addresses", "host": "addresses", "sentinel": "addresses"},
	reflect.TypeFor[Tracing](): {
		"url": "endpoint", "addres": "endpoint", "collector": "endpoint", "exporter": "endpoint", "header": "headers_file",
		"ratio": "sample", "rate": "sample", "samplerate": "sample", "sampler": "sample", "sampling": "sample", "tl": "ca_file", "certificate": "ca_file",
		"enabled": "leave it out, endpoint turns tracing on", "protocol": "leave it out, Ringmain sends OTLP over HTTP",
	},
	reflect.TypeFor[Log](): {"file": toStandardError, "output": toStandardError, "path": toStandardError},
	reflect.TypeFor[Limits](): {
		"requestsize": "request", "maxrequestsize": "request", "valuesize": "request", "maxvaluesize": "request", "clientquerybuffer": "request",
		"buffer": "memory", "timeout": "write timeouts: {client_idle: 5m} at the top level",

		"maxclient": "clients", "connection": "clients", "maxconnection": "clients", "maxmemory": "memory",
	},
	reflect.TypeFor[PoolTimeouts](): {"read": "request", "write": "request", "command": "request", "response": "request", "server": "request"},
}

const (
	aListener       = `listeners: [{address: "127.0.0.1:6380"}]`
	aPool           = `pools: {main: {nodes: ["127.0.0.1:6379"]}}`
	anAccount       = "users: [{name: default, password_file: FILE, access: admin}]"
	anAuth          = "auth: {password_file: FILE}"
	hostPortKey     = `address: "HOST:PORT"`
	unverified      = "verify: none, or better ca_file with verify: ca"
	toStandardError = "leave it out, the log goes to standard error"
	inForeground    = "leave it out, Ringmain runs in the foreground, and a service manager such as systemd starts it"
	listenerTLS     = "write tls: {cert_file: FILE, key_file: FILE} in a listener"
	nodeTLS         = "write tls: {} in the pool, next to nodes"
	oneConnection   = "leave it out, each event loop has one connection to each server"
)

// examples has a short value of each structure, for error messages.
var examples = map[reflect.Type]string{
	reflect.TypeFor[int]():          "0, 1", // only for lists
	reflect.TypeFor[Config]():       `{pools: {main: {nodes: ["127.0.0.1:6379"]}}}`,
	reflect.TypeFor[Listener]():     `{address: "127.0.0.1:6380"}`,
	reflect.TypeFor[ListenerTLS]():  "{cert_file: FILE, key_file: FILE}",
	reflect.TypeFor[Admin]():        `{address: "127.0.0.1:9380"}, or {address: ""} to turn it off`,
	reflect.TypeFor[User]():         "{name: default, password_file: FILE, access: write}",
	reflect.TypeFor[Limits]():       "{clients: 10000}",
	reflect.TypeFor[Timeouts]():     "{client_idle: 5m}",
	reflect.TypeFor[Drain]():        "{timeout: 30s}",
	reflect.TypeFor[Log]():          "{level: info}",
	reflect.TypeFor[Slowlog]():      "{threshold: 10ms}",
	reflect.TypeFor[Tracing]():      `{endpoint: "http://localhost:4318"}`,
	reflect.TypeFor[Topology]():     "{sole_proxy: true}",
	reflect.TypeFor[Etcd]():         `{endpoints: ["10.0.0.1:2379"]}`,
	reflect.TypeFor[Raft]():         `{address: "10.0.0.1:7390", members: ["10.0.0.1:7390", "10.0.0.2:7390", "10.0.0.3:7390"], data: FOLDER}`,
	reflect.TypeFor[ZooKeeper]():    `{servers: ["10.0.0.1:2181"]}`,
	reflect.TypeFor[Route]():        `{prefix: "session:", pool: NAME}`,
	reflect.TypeFor[Pool]():         `{nodes: ["127.0.0.1:6379"]}`,
	reflect.TypeFor[Node]():         `{name: a, address: "127.0.0.1:6379"}`,
	reflect.TypeFor[PoolTimeouts](): "{request: 1s}",
	reflect.TypeFor[Health]():       "{interval: 1s}",
	reflect.TypeFor[Auth]():         "{password_file: FILE}",
	reflect.TypeFor[PoolTLS]():      "{ca_file: FILE}",
	reflect.TypeFor[Hedge]():        "{after: p99, budget_percent: 5}",
	reflect.TypeFor[Sentinel]():     `{addresses: ["127.0.0.1:26379"]}`,
	reflect.TypeFor[DNS]():          "{interval: 5s}",
	reflect.TypeFor[Quorum]():       `{nodes: ["10.0.0.1:6379", "10.0.0.2:6379", "10.0.0.3:6379"]}`,
	reflect.TypeFor[Lock]():         `{keys: "lock:*", quorum: NAME}`,
	reflect.TypeFor[Counter]():      `{keys: "counter:*", quorum: NAME}`,
}

// suchAs returns a phrase with an example of a structure, or of a mapping or list of structures. For
// other types, it returns "".
func suchAs(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Map:
		if example := examples[t.Elem().Elem()]; example != "" {
			return fmt.Sprintf(", such as {NAME: %s}", example)
		}
	case reflect.Slice:
		if example := examples[t.Elem()]; example != "" {
			return fmt.Sprintf(", such as [%s]", example)
		}
	case reflect.Struct:
		if example := examples[t]; example != "" {
			return ", such as " + example
		}
	}
	return ""
}
