// Package local answers the commands that need no server, and formats replies such as that of INFO. It
// opens no connections and starts no goroutines.
package local

import (
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/proxy/users"
	"ringmain/resp"
)

// Client is the state of a client that commands can read and change.
type Client struct {
	ID       int64
	Name     string // set by CLIENT SETNAME
	LibName  string // set by CLIENT SETINFO, like LibVer
	LibVer   string
	Protocol int // 2 or 3
	Database int // set by SELECT
	// Tracking has the options of CLIENT TRACKING. It is nil while the client does not use this command.
	Tracking *Tracking
	// Listener is the listener that has accepted the client. If it is nil, the client can log in as the
	// accounts in Answers.Users.
	Listener *Listener
	// User is the account that the client has logged in as. It is nil before the login, and if
	// there are no accounts.
	User *users.User
	// ReplyOff and ReplySkip are set by CLIENT REPLY. ReplySkip concerns only the next command.
	ReplyOff, ReplySkip bool
	// Subscribed is set while the client has any subscription.
	Subscribed bool
	// Plain is set if the connection has no TLS.
	Plain bool
	// Password is that of the login as User.
	Password users.Mark
}

// UserName returns the name of the client's account.
func (c *Client) UserName() string {
	if c.User == nil {
		return users.Default
	}
	return c.User.Name
}

// Call has a command and the result of its handler. The handler appends the reply to Out. It can also set Quit,
// ForceReply, WrongPassword, LoggedIn, SettingsChanged and Slow.
type Call struct {
	Command    *command.Command
	Args       [][]byte // the caller has checked their number
	Client     *Client
	Out        []byte
	Quit       bool // the connection ends after the reply
	ForceReply bool // the client gets this reply, even if CLIENT REPLY has switched replies off
	// WrongPassword is set after a failed login, and LoggedIn after a successful one.
	WrongPassword, LoggedIn bool
	SettingsChanged         bool // CONFIG SET has changed something
	// Slow is set if the command keeps the event loop busy for long.
	Slow bool
	// Session is the client's session.
	Session Describer
	// Settings are the settings of the servers. They are nil if the command does not need them, see
	// AsksServers.
	Settings *Settings
}

// Describer returns facts about a client.
type Describer interface {
	// AppendDescription appends the client's line in CLIENT LIST, without its end.
	AppendDescription(dst []byte) []byte
	// LocalAddr returns the address that the client has connected to, as host:port.
	LocalAddr() string
	// Databases returns how many databases the client can select.
	Databases() int
	// AppendExplanation appends the reply to RINGMAIN EXPLAIN for a request.
	AppendExplanation(dst []byte, args [][]byte) []byte
}

// Answers has the data for replies. Once it is in use, nobody may change its fields. Any goroutine may call its functions
// and methods.
type Answers struct {
	// Version is the version of Ringmain.
	Version string
	// RedisVersion returns the lowest version of all servers. From this version, clients know which commands they can
	// use.
	RedisVersion func() string
	// OnlyRESP2 reports whether no server speaks RESP3. HELLO 3 is then refused, so that clients can fall back. It may be nil.
	OnlyRESP2 func() bool
	// Incarnation is 40 random hexadecimal digits, which are new for each process.
	Incarnation string
	Started     time.Time // when the process was started
	Port        int       // the port that INFO shows
	// CONFIG GET shows these Parameters, and also the parameters in Records.
	Parameters Parameters
	Records    *Records
	// Users has the accounts for clients without a Listener. If Users is nil, these clients need no login.
	Users *users.Set
	// Clients returns how many clients are connected. Connections and Commands return how many connections were accepted
	// and how many commands were executed since the start. Memory returns the size of all buffers, in bytes.
	Clients     func() int
	Connections func() int64
	Commands    func() uint64
	Memory      func() int
	// Rejected returns how many clients were refused because of limits.clients. It may be nil.
	Rejected func() int64
	// Verdicts returns a Verdict for each server. The index of a server's Verdict is ServerState.Index. If there are no
	// health checks, Verdicts is nil.
	Verdicts func() []Verdict
	// PoolFields returns further fields for a pool's line in INFO, such as ",epoch=3". It may be nil.
	PoolFields func(pool string) string
	// Now returns the time of day.
	Now func() time.Time
}

// UsersFor returns the accounts that a client can log in as. If the result is nil, no login is
// required.
func (a *Answers) UsersFor(c *Client) *users.Set {
	if c.Listener != nil {
		return c.Listener.Settings().Users
	}
	return a.Users
}

// handler answers one command.
type handler func(*Answers, *Call)

// handlers are indexed by command.Command.ID.
var handlers = func() []handler {
	table := make([]handler, command.Len())
	for name, f := range map[string]handler{
		"auth":                          auth,
		"ping":                          ping,
		"echo":                          echo,
		"quit":                          quit,
		"reset":                         reset,
		"hello":                         hello,
		"lolwut":                        lolwut,
		"time":                          timeNow,
		"command":                       commandAll,
		"command|count":                 commandCount,
		"command|info":                  commandInfo,
		"command|docs":                  commandDocs,
		"config|get":                    configGet,
		"config|set":                    configSet,
		"slowlog|get":                   slowlogGet,
		"slowlog|len":                   slowlogLen,
		"slowlog|reset":                 slowlogReset,
		"slowlog|help":                  help,
		"latency|latest":                latencyHandler(latencyLatest),
		"latency|history":               latencyHandler(latencyHistory),
		"latency|reset":                 latencyHandler(latencyReset),
		"latency|graph":                 latencyHandler(latencyGraph),
		"latency|doctor":                latencyDoctor,
		"latency|histogram":             latencyHistogram,
		"latency|help":                  help,
		"client|id":                     clientID,
		"client|setname":                clientSetName,
		"client|getname":                clientGetName,
		"client|setinfo":                clientSetInfo,
		"client|help":                   help,
		"command|list":                  commandList,
		"command|getkeys":               commandGetKeys,
		"command|getkeysandflags":       commandGetKeys,
		"command|help":                  help,
		"config|help":                   help,
		"client|info":                   clientInfo,
		"client|reply":                  clientReply,
		"client|no-evict":               clientOnOff,
		"client|no-touch":               clientOnOff,
		"client|caching":                clientCaching,
		"client|trackinginfo":           clientTrackingInfo,
		"client|getredir":               clientGetRedir,
		"acl|whoami":                    aclWhoAmI,
		"acl|cat":                       aclCat,
		"acl|help":                      help,
		"role":                          role,
		"debug":                         debug,
		"memory|help":                   help,
		"pubsub|help":                   help,
		"ringmain|explain":              explain,
		"ringmain|help":                 help,
		"ringmain|slowlog":              ringmainSlowlog,
		"asking":                        clusterHandler(clusterMode),
		"readonly":                      clusterHandler(clusterMode),
		"readwrite":                     clusterHandler(clusterMode),
		"cluster|count-failure-reports": clusterHandler(clusterFailures),
		"cluster|help":                  clusterHandler(help),
		"cluster|info":                  clusterHandler(clusterInfo),
		"cluster|keyslot":               clusterHandler(clusterKeySlot),
		"cluster|links":                 clusterHandler(clusterLinks),
		"cluster|myid":                  clusterHandler(clusterID),
		"cluster|myshardid":             clusterHandler(clusterID),
		"cluster|nodes":                 clusterHandler(clusterNodes),
		"cluster|replicas":              clusterHandler(clusterReplicas),
		"cluster|shards":                clusterHandler(clusterShards),
		"cluster|slaves":                clusterHandler(clusterReplicas),
		"cluster|slots":                 clusterHandler(clusterSlots),
	} {
		if c := command.ByName([]byte(name)); c != nil {
			table[c.ID()] = f
		}
	}
	return table
}()

// maxNames limits the names or patterns in one request, because each can add some KiB to the reply.
// maxPattern limits the length of a pattern in bytes, because matching long ones is slow.
const (
	maxNames   = 256
	maxPattern = 128
)

// takesNames has the IDs of the commands that accept any number of names or patterns.
var takesNames = idsOf("command|docs", "command|info", "config|get", "config|set", "latency|reset", "ringmain|explain")

// idsOf returns the IDs of commands.
func idsOf(names ...string) map[int]bool {
	ids := map[int]bool{}
	for _, name := range names {
		ids[command.ByName([]byte(name)).ID()] = true
	}
	return ids
}

// Answer answers a command whose policy is Local, or for which DeniesCluster was true when it arrived.
func (a *Answers) Answer(c *Call) {
	if c.Client.DeniesCluster(c.Command) || c.Command.Policy == command.Refused { // a reload can change the mode before EXEC
		c.fail(textNoCluster)
		return
	}
	if len(c.Args) > maxNames && takesNames[c.Command.ID()] {
		c.fail("ERR too many names in one request, at most " + strconv.Itoa(maxNames))
		return
	}
	c.Slow = slowAnswers[c.Command.ID()]
	handlers[c.Command.ID()](a, c)
}

// slowAnswers has the IDs of the commands that can keep the event loop busy for 100 µs or more.
var slowAnswers = idsOf("command", "command|docs", "command|info", "command|list", "command|getkeys", "command|getkeysandflags",
	"config|get", "acl|cat", "slowlog|get", "ringmain|slowlog")

// Known reports whether this package has a handler for a command.
func Known(cmd *command.Command) bool { return handlers[cmd.ID()] != nil }

var (
	authID  = command.ByName([]byte("auth")).ID()
	helloID = command.ByName([]byte("hello")).ID()
	resetID = command.ByName([]byte("reset")).ID()
)

// ChangesProtocol reports whether a command can change the protocol of the replies that follow. Such a command must wait
// until the client has got all earlier replies.
func ChangesProtocol(cmd *command.Command) bool {
	return cmd.ID() == helloID || cmd.ID() == resetID
}

// ChangesUser reports whether a command can log the client out, or log it in as another user.
func ChangesUser(cmd *command.Command) bool { return cmd.ID() == authID || ChangesProtocol(cmd) }

// explain answers RINGMAIN EXPLAIN command [argument ...].
func explain(_ *Answers, c *Call) { c.Out = c.Session.AppendExplanation(c.Out, c.Args[2:]) }

func (c *Call) fail(text string) { c.Out = redcon.AppendError(c.Out, text) }
func (c *Call) ok()              { c.Out = redcon.AppendOK(c.Out) }
func (c *Call) bulk(s string)    { c.Out = redcon.AppendBulkString(c.Out, s) }
func (c *Call) integer(n int64)  { c.Out = redcon.AppendInt(c.Out, n) }
func (c *Call) array(n int)      { c.Out = redcon.AppendArray(c.Out, n) }
func (c *Call) mapping(n int)    { c.Out = resp.AppendMap(c.Out, c.Client.Protocol, n) }

// text appends a text for people to read.
func (c *Call) text(s string) { c.Out = resp.AppendVerbatim(c.Out, c.Client.Protocol, s) }

// badOptions appends the error for a subcommand with wrong arguments.
func (c *Call) badOptions() {
	c.fail(resp.SubcommandSyntax(command.Container(c.Args[0]).Name, c.Args[1]))
}
