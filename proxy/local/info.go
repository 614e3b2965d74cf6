package local

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"

	"ringmain/internal/command"
	"ringmain/resp"
)

// section is a section of INFO.
type section struct {
	name string
	// text returns the lines of the section.
	text func(a *Answers, v *View) string
	needs
}

// needs is a set of flags. The flags say which data a section of INFO needs, and which clients get the section.
type needs uint8

const (
	servers           needs = 1 << iota // needs View.Totals: the servers' replies to INFO
	loops                               // needs View.Counts: the statistics of all event loops
	notDefault                          // the section is only shown if the client asks for it by name, or asks for all sections
	hiddenFromTenants                   // shows keys or commands of other accounts, so accounts with a key_prefix do not get it
)

// View has data for INFO that depends on the request. Answers has the rest.
type View struct {
	Counts  *Counts       // nil if no section needs the statistics of the loops
	Totals  *Totals       // nil if no section needs the replies of the servers, and for accounts with a key_prefix
	Servers []ServerState // of all pools
	Master  Master        // see Client.Master
	// Channels, Patterns and ShardChannels are the numbers of different channels, patterns and shard channels
	// that clients are subscribed to.
	Channels, Patterns, ShardChannels int
	// Cache is the name of the client's default pool if that reroutes, and otherwise "".
	Cache string
	// RefusesTags is set if that cache refuses Symfony's lists of tags. INFO then shows a policy under which Symfony stores no items.
	RefusesTags bool
}

// ServerState is the state of a server, as one event loop sees it.
type ServerState struct {
	Index      int // in the result of Answers.Verdicts
	Pool, Name string
	Replica    bool
	Address    string // "" if unknown
	Down       bool
	Version    string // "" until the server has reported it
	InFlight   int    // pending requests
}

// sections are the sections of INFO, in the order of Redis.
var sections = []section{
	{"Server", (*Answers).serverSection, 0},
	{"Clients", (*Answers).clientsSection, loops},
	{"Memory", (*Answers).memorySection, servers | hiddenFromTenants},
	{"Persistence", (*Answers).persistenceSection, servers},
	{"Stats", (*Answers).statsSection, servers | loops | hiddenFromTenants},
	{"Replication", (*Answers).replicationSection, servers},
	{"CPU", (*Answers).cpuSection, servers | hiddenFromTenants},
	{"Modules", (*Answers).emptySection, 0},
	{"Commandstats", (*Answers).commandsSection, loops | notDefault | hiddenFromTenants},
	{"Errorstats", (*Answers).errorsSection, loops | hiddenFromTenants},
	{"Cluster", (*Answers).clusterSection, 0},
	{"Pools", (*Answers).poolsSection, hiddenFromTenants},
	{"Servers", (*Answers).serversSection, servers | hiddenFromTenants},
	{"Keyspace", (*Answers).keyspaceSection, servers | hiddenFromTenants},
}

// wanted reports whether the client asks for a section. Names are not case-sensitive.
func (s *section) wanted(names []string) bool {
	if len(names) == 0 {
		return s.needs&notDefault == 0
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return strings.EqualFold(name, s.name) || strings.EqualFold(name, "default") && s.needs&notDefault == 0 ||
			strings.EqualFold(name, "all") || strings.EqualFold(name, "everything")
	})
}

// InfoNeeds returns what INFO needs for these sections: ofServers is set if it needs data from the servers, and ofLoops
// if it needs data from the event loops. If names is empty, the result is for the default sections.
func InfoNeeds(names []string) (ofServers, ofLoops bool) {
	for i := range sections {
		if s := &sections[i]; s.wanted(names) {
			ofServers = ofServers || s.needs&servers != 0
			ofLoops = ofLoops || s.needs&loops != 0
		}
	}
	return ofServers, ofLoops
}

// InfoShowsReplicas reports whether these sections include connected_slaves, which needs Totals.AddReplicas.
func InfoShowsReplicas(names []string) bool { return (&section{name: "Replication"}).wanted(names) }

// TenantSections returns the sections of INFO that a client gets if its account has a key_prefix. names has the
// sections that the client asks for, or is empty for the default sections.
func TenantSections(names []string) []string {
	visible := []string{""} // so that the result is never empty: an empty list would mean the default sections
	for i := range sections {
		if s := &sections[i]; s.needs&hiddenFromTenants == 0 && s.wanted(names) {
			visible = append(visible, s.name)
		}
	}
	return visible
}

// AppendInfo appends the reply to INFO. names are the sections that the client asks for. If names is empty,
// the client gets the default sections.
func (a *Answers) AppendInfo(dst []byte, protocol int, names []string, v *View) []byte {
	var out strings.Builder
	for i := range sections {
		s := &sections[i]
		if !s.wanted(names) {
			continue
		}
		if out.Len() > 0 {
			out.WriteString("\r\n")
		}
		out.WriteString("# " + s.name + "\r\n")
		out.WriteString(s.text(a, v))
	}
	return resp.AppendVerbatim(dst, protocol, out.String())
}

func (a *Answers) serverSection(*View) string {
	now := a.Now()
	uptime := int64(now.Sub(a.Started).Seconds())
	return fmt.Sprintf("redis_version:%s\r\nredis_mode:standalone\r\nringmain_version:%s\r\nos:%s %s\r\n"+
		"arch_bits:%d\r\nprocess_id:%d\r\nrun_id:%s\r\ntcp_port:%d\r\nserver_time_usec:%d\r\nuptime_in_seconds:%d\r\n"+
		"uptime_in_days:%d\r\n", a.RedisVersion(), a.Version, runtime.GOOS, runtime.GOARCH, strconv.IntSize, os.Getpid(),
		a.Incarnation, a.Port, now.UnixMicro(), uptime, uptime/86400)
}

func (a *Answers) clientsSection(v *View) string {
	return fmt.Sprintf("connected_clients:%d\r\ncluster_connections:0\r\nmaxclients:%s\r\nblocked_clients:%d\r\ntracking_clients:%d\r\n",
		a.Clients(), a.Parameters["maxclients"], v.Counts.Blocked, v.Counts.Tracking)
}

// memorySection shows how much memory the servers use, and how much Ringmain uses for its buffers.
func (a *Answers) memorySection(v *View) string {
	var text strings.Builder
	if v.RefusesTags && !strings.HasPrefix(v.Totals.agreed("maxmemory_policy"), "allkeys-") {
		v.Totals.words["maxmemory_policy"] = "allkeys-lru"
	}
	v.Totals.appendFields(&text, memoryFields)
	fmt.Fprintf(&text, "ringmain_buffers:%d\r\n", a.Memory())
	return text.String()
}

// human formats a size like Redis, such as 1.50M.
func human(n int64) string {
	if n < units.KiB {
		return strconv.FormatInt(n, 10) + "B"
	}
	return units.CustomSize("%.2f%s", float64(n), units.KiB, []string{"B", "K", "M", "G", "T", "P"})
}

// persistenceSection always reports loading:0. Many clients wait until they see loading:0. Ringmain is ready for clients
// even while one of its servers loads data.
func (a *Answers) persistenceSection(v *View) string {
	var text strings.Builder
	text.WriteString("loading:0\r\nasync_loading:0\r\n")
	if v.Totals != nil {
		v.Totals.appendFields(&text, persistenceFields)
	}
	return text.String()
}

// statsSection combines the statistics of Ringmain with those of the servers.
func (a *Answers) statsSection(v *View) string {
	connections, commands, rejected := a.Records.sinceReset(a.Connections(), a.Commands(), a.rejected())
	var text strings.Builder
	fmt.Fprintf(&text, "total_connections_received:%d\r\ntotal_commands_processed:%d\r\ntotal_net_input_bytes:%d\r\n"+
		"total_net_output_bytes:%d\r\ntotal_error_replies:%d\r\nrejected_connections:%d\r\n",
		connections, commands, v.Counts.Received, v.Counts.Sent, v.Counts.errors(), rejected)
	if v.Cache != "" { // its servers also count the proxies' reads of the plan
		n := v.Counts.lookupsIn(v.Cache)
		v.Totals.sums["keyspace_hits"], v.Totals.sums["keyspace_misses"] = int64(n.Hits), int64(n.Misses)
	}
	v.Totals.appendFields(&text, statsFields)
	fmt.Fprintf(&text, "pubsub_channels:%d\r\npubsub_patterns:%d\r\npubsubshard_channels:%d\r\n", v.Channels, v.Patterns, v.ShardChannels)
	return text.String()
}

// replicationSection describes Ringmain as a primary, or as the replica of View.Master. It shows how many replicas WAIT can reach,
// but not their addresses, because clients would connect to them directly.
func (a *Answers) replicationSection(v *View) string {
	var text strings.Builder
	replicas := 0
	if v.Totals != nil && len(v.Totals.replicas) > 0 {
		replicas = slices.Min(v.Totals.replicas)
	}
	fmt.Fprintf(&text, "%sconnected_slaves:%d\r\n", v.Master.roleFields(), replicas)
	text.WriteString("master_failover_state:no-failover\r\nmaster_replid:" + a.Incarnation + "\r\nmaster_repl_offset:0\r\n")
	if v.Totals != nil {
		v.Totals.appendFields(&text, backlogFields)
	}
	return text.String()
}

func (a *Answers) cpuSection(v *View) string {
	var text strings.Builder
	v.Totals.appendFields(&text, cpuFields)
	return text.String()
}

func (a *Answers) clusterSection(*View) string { return "cluster_enabled:0\r\n" }
func (a *Answers) emptySection(*View) string   { return "" }

// commandsSection has a line for each command that clients have sent since the last CONFIG
// RESETSTAT.
func (a *Answers) commandsSection(v *View) string {
	var text strings.Builder
	each := func(cmd *command.Command) {
		n := &v.Counts.Commands[cmd.ID()]
		if n.Calls == 0 && n.Rejected == 0 {
			return
		}
		micros := n.Spent.Microseconds()
		fmt.Fprintf(&text, "cmdstat_%s:calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d\r\n",
			cmd.Name, n.Calls, micros, float64(micros)/float64(max(1, n.Calls)), n.Rejected, n.Failed)
	}
	for cmd := range command.All() {
		each(cmd)
		for sub := range cmd.Subcommands() {
			each(sub)
		}
	}
	return text.String()
}

func (a *Answers) errorsSection(v *View) string {
	var text strings.Builder
	for _, word := range slices.Sorted(maps.Keys(v.Counts.Errors)) {
		fmt.Fprintf(&text, "errorstat_%s:count=%d\r\n", word, v.Counts.Errors[word])
	}
	return text.String()
}

// poolsSection has a line for each pool, with its number of servers.
func (a *Answers) poolsSection(v *View) string {
	var text strings.Builder
	for i, n := 0, 0; i < len(v.Servers); { // the servers of a pool are next to each other
		from, up := i, 0
		if v.Servers[from].Replica { // after a reload, other pools can follow the replicas
			i++
			continue
		}
		for ; i < len(v.Servers) && v.Servers[i].Pool == v.Servers[from].Pool && !v.Servers[i].Replica; i++ {
			if !v.Servers[i].Down {
				up++
			}
		}
		more := ""
		if a.PoolFields != nil {
			more = a.PoolFields(v.Servers[from].Pool)
		}
		fmt.Fprintf(&text, "pool%d:name=%s,servers=%d,up=%d%s\r\n", n, v.Servers[from].Pool, i-from, up, more)
		n++
	}
	return text.String()
}

// Verdict is the result of the health checks of a server.
type Verdict struct {
	Down   bool
	State  string // the name of the state that INFO shows if Down is set
	Since  time.Time
	Reason string // why the state last changed
	More   string // further fields for the server's line in INFO, such as ",hash_slots=5461"
}

// fields returns the verdict as further fields of the server's line in INFO. It replaces commas in the reason: client
// libraries would take the text after a comma for another field, and some of them could then not parse INFO at all.
func (v *Verdict) fields() string {
	return fmt.Sprintf(",since=%d,reason=%s", v.Since.Unix(), strings.NewReplacer("\r", " ", "\n", " ", ",", ";").Replace(v.Reason))
}

// serversSection first shows how many servers have answered, because the sums in the other sections only include the
// values of these servers. Then it lists the servers of all pools.
func (a *Answers) serversSection(v *View) string {
	t := v.Totals
	var text strings.Builder
	fmt.Fprintf(&text, "servers:%d\r\nservers_answering:%d\r\nservers_not_answering:%s\r\n",
		t.answering+len(t.missing), t.answering, strings.Join(t.missing, ","))
	var verdicts []Verdict
	if a.Verdicts != nil {
		verdicts = a.Verdicts()
	}
	for i, s := range v.Servers {
		state, details := "up", ""
		if s.Down {
			state = "down"
		}
		switch {
		case s.Index >= len(verdicts):
		case s.Down && !verdicts[s.Index].Down:
			details = ",reason=connections to it fail" // the health checks may not have noticed this yet
		default:
			details = verdicts[s.Index].fields()
			if verdicts[s.Index].Down {
				state = verdicts[s.Index].State
			}
		}
		if s.Index < len(verdicts) {
			details += verdicts[s.Index].More
		}
		fmt.Fprintf(&text, "server%d:name=%s,pool=%s,state=%s,version=%s,address=%s,in_flight=%d%s\r\n", i, s.Name, s.Pool, state, s.Version, s.Address, s.InFlight, details)
	}
	return text.String()
}

// keyspaceSection has a line for each database that is not empty.
func (a *Answers) keyspaceSection(v *View) string {
	var text strings.Builder
	for _, number := range slices.Sorted(maps.Keys(v.Totals.keyspaces)) {
		k := v.Totals.keyspaces[number]
		if k.keys > 0 {
			fmt.Fprintf(&text, "db%d:keys=%d,expires=%d,avg_ttl=%d", number, k.keys, k.expires, k.averageTTL())
			for _, name := range expiringFieldCounts {
				if n, ok := k.withExpiringFields[name]; ok {
					fmt.Fprintf(&text, ",%s=%d", name, n)
				}
			}
			text.WriteString("\r\n")
		}
	}
	return text.String()
}
