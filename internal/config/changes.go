package config

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ringmain/internal/wording"
)

// Change is a value that differs between two configurations.
type Change struct {
	// Path is the path of the value in the configuration, such as limits.clients, users[ann].access or
	// pools.main.nodes[a].address.
	Path string
	// Before is the old value, and After is the new one. These texts are short and printable, without line breaks. If a
	// whole element was added to a list or mapping or removed from it, the text is a short description of this element. If
	// there is no value, the text is "". For a secret, it is "(hidden)".
	Before, After string

	reload reloadRule // of the setting
}

// wholeElement matches the path of a whole element of a list or mapping, such as users[ann] or pools.main.
var wholeElement = regexp.MustCompile(`\]$|^(pools|quorums)\.[\w-]+$`)

// String returns a line such as "limits.clients: 100 -> 200".
func (c Change) String() string {
	added, removed, changed := "added", "removed", cmp.Or(c.Before, `""`)+" -> "+cmp.Or(c.After, `""`)
	switch {
	case c.Before == hiddenSecret || c.After == hiddenSecret:
		changed = "changed"
	case wholeElement.MatchString(c.Path):
		if !strings.HasSuffix(c.Path, "["+c.Before+c.After+"]") { // the description says more than the path
			added, removed = "added ("+c.After+")", "removed ("+c.Before+")"
		}
	default:
		return c.Path + ": " + changed
	}
	switch {
	case c.Before == "":
		return c.Path + ": " + added
	case c.After == "":
		return c.Path + ": " + removed
	}
	return c.Path + ": " + changed
}

// Changes compares c with the configuration next, and returns a Change for each value that is different. They are in the
// order of the configuration reference. Both configurations must be resolved (see Config).
//
// To compare two lists, Changes looks for each element of one list in the other list. It recognises an element by its
// name, address, prefix or pattern, and not by its position. If the order of a list matters and has changed, Changes also
// returns a Change for the whole list.
//
// If a secret has changed, there is a Change whose path ends in password, token or headers, even if the secret comes from a
// file. If the path of this file has changed, too, there is a second Change, for example for password_file.
func (c *Config) Changes(next *Config) []Change {
	var d differ
	d.compareValues("", reflect.ValueOf(c).Elem(), reflect.ValueOf(next).Elem())
	return d.changes
}

// differ collects changes.
type differ struct {
	changes []Change
	reload  reloadRule // of the setting that is being compared
}

const (
	// maxShown is the maximum length of the texts in a Change, in bytes. The longest name of a server is shorter.
	maxShown     = 300
	hiddenSecret = "(hidden)"
)

// add adds a change. If both texts are equal, it does nothing.
func (d *differ) add(path, before, after string) {
	if before == after {
		return
	}
	before, after = excerpts(before, after)
	d.changes = append(d.changes, Change{path, printable(before), printable(after), d.reload})
}

// compareValues compares two values of the same type.
func (d *differ) compareValues(path string, before, after reflect.Value) {
	switch before.Kind() {
	case reflect.Pointer:
		d.compareValues(path, before.Elem(), after.Elem())
	case reflect.Struct:
		d.compareFields(path, before, after)
	case reflect.Map:
		d.compareMaps(path, before, after)
	case reflect.Slice:
		d.compareLists(path, before, after, isOrdered(before.Type().Elem()))
	default:
		d.add(path, fmt.Sprint(before.Interface()), fmt.Sprint(after.Interface()))
	}
}

// compareFields compares all fields that have a configuration key (a yaml tag), and also the secrets that were read from a
// file or a variable, such as Admin.Token.
func (d *differ) compareFields(path string, before, after reflect.Value) {
	if s, ok := before.Interface().(ServerAccess); ok {
		d.add(path, s.ownSections(), after.Interface().(ServerAccess).ownSections())
	}
	section := d.reload
	defer func() { d.reload = section }()
	for i := range before.NumField() {
		field, a, b := before.Type().Field(i), before.Field(i), after.Field(i)
		d.reload = ruleOf(field, section)
		key := field.Tag.Get("yaml")
		switch a.Interface().(type) {
		case Secret:
			if key == "-" { // only a resolved configuration has this secret, such as Admin.Token
				key = strings.ToLower(field.Name)
			}
			d.compareSecrets(join(path, key), a.Interface().(Secret), b.Interface().(Secret))
			continue
		case Prefixes:
			d.add(join(path, key), fmt.Sprint(a.Interface()), fmt.Sprint(b.Interface()))
			continue
		case []Node:
			d.compareNodes(join(path, key), before.Addr().Interface().(*Pool), after.Addr().Interface().(*Pool))
			continue
		}
		switch {
		case field.Name == "On": // this field is in sections that can be turned on, such as tls
			d.add(path, onOff(a.Bool()), onOff(b.Bool()))
		case key != "" && key != "-":
			d.compareValues(join(path, key), a, b)
		}
	}
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

// compareSecrets compares two secrets, and the paths of their files.
func (d *differ) compareSecrets(path string, before, after Secret) {
	if before.Reveal() != after.Reveal() {
		shown := func(s Secret) string {
			if s.Reveal() == "" {
				return ""
			}
			return hiddenSecret
		}
		d.changes = append(d.changes, Change{path, shown(before), shown(after), d.reload})
	}
	d.add(path+"_file", before.file, after.file)
}

// compareNodes compares the nodes of two versions of a pool. The order of the nodes only matters if distribution is jump, or if
// the first node has the keys that are not spread.
func (d *differ) compareNodes(path string, before, after *Pool) {
	ordered := before.Distribution == "jump" || after.Distribution == "jump" || after.Spread != nil && !after.IsManaged()
	d.compareLists(path, reflect.ValueOf(before.writtenNodes()), reflect.ValueOf(after.writtenNodes()), ordered)
}

// writtenNodes returns the nodes as they are in the file. If several nodes in the file have the same address, p.Nodes
// only has one node for all of them. writtenNodes returns them all, and gives the replicas to the first one.
func (p *Pool) writtenNodes() []Node {
	if p.BySentinel() {
		nodes := slices.Clone(p.Nodes)
		for i := range nodes {
			nodes[i].Address = "" // see Node.Endpoint
		}
		return nodes
	}
	if len(p.Shares) == 0 {
		return p.Nodes
	}
	nodes := make([]Node, len(p.Shares))
	seen := map[int]bool{}
	for i, s := range p.Shares {
		nodes[i] = Node{Name: s.Name, Address: p.Nodes[s.Server].Address, Weight: s.Weight}
		if !seen[s.Server] {
			nodes[i].Replicas = p.Nodes[s.Server].Replicas
		}
		seen[s.Server] = true
	}
	return nodes
}

// compareMaps compares mappings whose keys are names.
func (d *differ) compareMaps(path string, before, after reflect.Value) {
	names := map[string]bool{}
	for _, m := range []reflect.Value{before, after} {
		for _, key := range m.MapKeys() {
			names[key.String()] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		a, b := before.MapIndex(reflect.ValueOf(name)), after.MapIndex(reflect.ValueOf(name))
		switch at := join(path, name); {
		case !a.IsValid():
			d.add(at, "", describe(b.Interface()))
		case !b.IsValid():
			d.add(at, describe(a.Interface()), "")
		default:
			d.compareValues(at, a, b)
		}
	}
}

// compareLists compares two lists. Two elements count as the same element if identity returns the same text for both.
// compareLists first reports the elements that were changed or removed, in the order of the old list, and then the
// elements that were added. If ordered is true, a different order also counts as a change.
func (d *differ) compareLists(path string, before, after reflect.Value, ordered bool) {
	oldIDs, newIDs := identities(before), identities(after)
	oldIndex, newIndex := indexes(oldIDs), indexes(newIDs)
	at := func(id string) string {
		id, _ = excerpts(id, "")
		return path + "[" + cmp.Or(printable(id), `""`) + "]"
	}
	if ordered { // compare only the order of the elements that are in both lists
		inBoth := func(ids []string, other map[string]int) string {
			return strings.Join(slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !has(other, id) }), ", ")
		}
		d.add(path, inBoth(oldIDs, newIndex), inBoth(newIDs, oldIndex))
	}
	for i, id := range oldIDs {
		a := before.Index(i)
		if k, stays := newIndex[id]; !stays {
			d.add(at(id), describe(a.Interface()), "")
		} else if a.Kind() == reflect.Struct {
			d.compareValues(at(id), a, after.Index(k))
		}
	}
	for k, id := range newIDs {
		if !has(oldIndex, id) {
			d.add(at(id), "", describe(after.Index(k).Interface()))
		}
	}
}

// isOrdered reports whether the order of a list with elements of this type matters. The order of patterns matters, because
// the first match applies. The order of a quorum's addresses matters, because all proxies must list the same servers in
// the same order.
func isOrdered(element reflect.Type) bool {
	return element == reflect.TypeFor[Lock]() || element == reflect.TypeFor[Counter]() || element == reflect.TypeFor[string]()
}

// identities returns a text for each element of a list. These texts are all different.
func identities(list reflect.Value) []string {
	ids, count := make([]string, list.Len()), map[string]int{}
	for i := range ids {
		id := identity(list.Index(i).Interface())
		if count[id]++; count[id] > 1 { // only listeners with port 0 and servers that are listed twice can have the same text
			id += " #" + strconv.Itoa(count[id])
		}
		ids[i] = id
	}
	return ids
}

func indexes(ids []string) map[string]int {
	index := make(map[string]int, len(ids))
	for i, id := range ids {
		index[id] = i
	}
	return index
}

// identity returns a text that identifies an element of a list, such as the name of a server.
func identity(element any) string {
	switch e := element.(type) {
	case Listener:
		return e.Address
	case User:
		if e.Pool != "" { // users of other pools may have the same name
			return e.Name + " pool=" + e.Pool
		}
		return e.Name
	case Node:
		return e.name()
	case ServerAccess:
		return e.Address
	case Zone:
		return e.Name
	case Route:
		return e.Prefix
	case Lock:
		return e.Keys
	case Counter:
		return e.Keys
	}
	return fmt.Sprint(element)
}

// embeddedServers is the beginning of the description of a pool or quorum with embedded servers.
const embeddedServers = "embedded: "

// describe returns a short text about an element that was added to a list or mapping, or removed from it. This text is
// never empty.
func describe(element any) string {
	servers := func(embedded, nodes int) string {
		if embedded > 0 {
			return embeddedServers + strconv.Itoa(embedded)
		}
		return fmt.Sprintf("nodes: %d", nodes)
	}
	switch e := element.(type) {
	case *Pool:
		return servers(e.Embedded, len(e.writtenNodes()))
	case *Quorum:
		return servers(e.Embedded, len(e.Nodes))
	case Listener:
		if e.Pool != "" {
			return e.Address + ", pool: " + e.Pool
		}
		return e.Address
	case User:
		return "access: " + e.Access
	case Node:
		text := fmt.Sprintf("weight: %d", e.Weight)
		if e.Name != e.Address {
			text = cmp.Or(e.Address, e.Master) + ", " + text
		}
		if len(e.Replicas) > 0 {
			text += ", replicas: [" + strings.Join(e.Replicas, ", ") + "]"
		}
		return text
	case ServerAccess:
		return e.ownSections()
	case Zone:
		return wording.Count(len(e.Servers), "server")
	case Route:
		return "pool: " + e.Pool
	case Lock:
		return patternText(e.Mode, e.Quorum)
	case Counter:
		return patternText(e.Mode, e.Quorum)
	}
	return cmp.Or(fmt.Sprint(element), `""`)
}

func patternText(mode, quorum string) string {
	if quorum == "" {
		return "mode: " + mode
	}
	return "quorum: " + quorum
}

// excerpts shortens two texts for a message. It leaves out most of a long common beginning, to show the difference.
func excerpts(a, b string) (string, string) {
	same := 0
	for same < min(len(a), len(b)) && a[same] == b[same] {
		same++
	}
	if same > maxShown/2 && max(len(a), len(b)) > maxShown {
		for same -= maxShown / 10; same > 0 && !utf8.RuneStart(a[same]); same-- {
		}
		a, b = "…"+a[same:], "…"+b[same:]
	}
	shorten := func(s string) string {
		if len(s) <= maxShown {
			return s
		}
		end := maxShown
		for ; end > 0 && !utf8.RuneStart(s[end]); end-- {
		}
		return s[:end] + "…"
	}
	return shorten(a), shorten(b)
}

// printable returns s in a form that is safe for terminals and for the log. It puts s in quotes if necessary.
func printable(s string) string {
	if utf8.ValidString(s) && s == strings.TrimSpace(s) && isVisible(strings.ReplaceAll(s, " ", "")) {
		return s
	}
	return strconv.Quote(s)
}
