package command

import (
	"slices"
	"strings"
)

// groups has the rows from all files table_*.go. The names of the groups come from Redis's
// documentation, except "lock": this group has Ringmain's own commands.
var groups = []struct {
	name string
	rows []Command
}{
	{"array", arrayRows},
	{"bitmap", bitmapRows},
	{"bloom-filter", bloomFilterRows},
	{"cluster", clusterRows},
	{"connection", connectionRows},
	{"count-min-sketch", countMinSketchRows},
	{"cuckoo-filter", cuckooFilterRows},
	{"generic", genericRows},
	{"geo", geoRows},
	{"hash", hashRows},
	{"hyperloglog", hyperloglogRows},
	{"json", jsonRows},
	{"list", listRows},
	{"lock", lockRows},
	{"pubsub", pubsubRows},
	{"rate-limit", rateLimitRows},
	{"scripting", scriptingRows},
	{"search", searchRows},
	{"server", serverRows},
	{"set", setRows},
	{"sorted-set", sortedSetRows},
	{"stream", streamRows},
	{"string", stringRows},
	{"suggestion", suggestionRows},
	{"t-digest", tDigestRows},
	{"time-series", timeSeriesRows},
	{"top-k", topKRows},
	{"transactions", transactionsRows},
	{"vector-set", vectorSetRows},
}

// table has all rows, sorted by Name. So a container such as CLIENT comes before its subcommands.
var table = func() []Command {
	var all []Command
	for _, g := range groups {
		for _, c := range g.rows {
			c.Group = g.name
			all = append(all, c)
		}
	}
	slices.SortFunc(all, func(a, b Command) int { return strings.Compare(a.Name, b.Name) })
	return all
}()

// Metrics count commands by group. families has the names of these groups, in alphabetical order.
// They are the groups of the table, except that the commands of all modules are in one group,
// "module". familyOf has an element for each row of the table: the index of the row's group in
// families.
var (
	families []string
	familyOf []uint8
)

func init() {
	for i := range table {
		families = append(families, table[i].family())
	}
	familyOf = make([]uint8, len(table))
	slices.Sort(families)
	families = slices.Compact(families)
	for i := range table {
		at, _ := slices.BinarySearch(families, table[i].family())
		familyOf[i] = uint8(at)
	}
}

// family returns the name of the command's group in metrics.
func (c *Command) family() string {
	if c.Flags&Module != 0 {
		return "module"
	}
	return c.Group
}

// Families returns the names of the groups by which metrics count commands, in alphabetical order.
func Families() []string { return slices.Clone(families) }

// Family returns the index of the command's group in Families. The command must be in the table.
func (c *Command) Family() int { return int(familyOf[c.id]) }

// Reasons to refuse commands. Each one continues the sentence "command 'x' is not supported: ". If a
// reason ends in "yet", Ringmain will support the command later.
const (
	// needSubcommand is for containers such as CLIENT. Clients never see this reason: if a request has
	// no subcommand, it already fails the check for the number of arguments.
	needSubcommand = "it needs a subcommand"

	noImport          = "import data directly into the servers"
	noRewrite         = "clients cannot change the configuration file"
	noCommandLog      = "the proxy only logs slow commands (SLOWLOG), not large ones"
	debugsScripts     = "while a server debugs a script, it cannot serve other clients"
	scriptsDiffer     = "each server only has the scripts that were needed there"
	debugsServers     = "it is for testing Redis itself, and could harm shared servers"
	stopsServer       = "it would stop a shared server"
	changesPrimary    = "clients cannot choose which server is the primary"
	changesModules    = "load modules directly on each server"
	movesKeys         = "it would move keys to a server where the proxy does not look for them"
	notAtOnce         = "databases cannot be swapped on all servers at the same moment"
	oneNode           = "clients see a cluster with a single node, which has all slots"
	importsSlot       = "it is for cluster nodes that import a slot: use RESTORE"
	noKeysBySlot      = "the servers do not group their keys by slot"
	savesItself       = "each server saves its data itself"
	blocksServer      = "it would block a shared server: use BGSAVE"
	configuresModules = "configure modules directly on each server"
	usersElsewhere    = "users are managed in the proxy's configuration"
	forReplicas       = "it belongs to the replication of a single server"
	noHotkeys         = "RINGMAIN HOTKEYS lists the most used keys"
	noMaintenance     = "the proxy does not announce maintenance"
	noCapabilities    = "the proxy does not use client capabilities"
	noSearch          = "an index only covers the keys of a single server"
	noLabels          = "it selects by label, which only covers the time series of a single server"
	oneServersMemory  = "it concerns the memory of a single server"

	// The following reasons are for commands that are not in the table; see Learn.
	unknownAdmin   = "the servers call it administrative or dangerous, and clients share the servers"
	unknownPubSub  = "the proxy does not know how it publishes or subscribes"
	unknownState   = "it may change the state of a shared connection"
	unknownKeyless = "it has no key that would tell which server to ask"
	unknownKeys    = "the servers do not describe where all its keys are"
)
