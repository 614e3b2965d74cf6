package observe

import (
	"math"
	"strconv"
	"time"

	"github.com/tidwall/redcon"

	"ringmain/internal/command"
	"ringmain/internal/metric/hotkeys"
	"ringmain/proxy/tenant"
	"ringmain/resp"
)

// HotKeysQuery is a RINGMAIN HOTKEYS.
type HotKeysQuery struct {
	By     hotkeys.Measure
	prefix []byte // the account's key_prefix
}

// ParseHotKeysQuery reads the arguments of RINGMAIN HOTKEYS. t is the client's key_prefix, or nil. text is the error, or "".
func ParseHotKeysQuery(args [][]byte, t *tenant.Tenant) (q HotKeysQuery, text string) {
	q.By = hotkeys.Commands
	switch {
	case len(args) == 3 && command.IsWord(args[2], "bytes"):
		q.By = hotkeys.Bytes
	case len(args) > 2:
		return q, resp.SubcommandSyntax("ringmain", args[1])
	}
	if t != nil {
		if q.prefix = t.Prefix(); len(q.prefix) > hotkeys.MaxName {
			return q, "ERR only the first " + strconv.Itoa(hotkeys.MaxName) + " bytes of keys are known, and the user's key_prefix is longer"
		}
	}
	return q, ""
}

// AppendReply appends the reply. all has the counts of each loop.
func (q HotKeysQuery) AppendReply(reply []byte, protocol int, all []hotkeys.Counts) []byte {
	top, period := hotkeys.Top(all, q.By, q.prefix)
	reply = redcon.AppendArray(reply, len(top))
	for i := range top {
		reply = appendKey(reply, protocol, &top[i], len(q.prefix), period)
	}
	return reply
}

// appendKey appends the element about one key to the reply to RINGMAIN HOTKEYS. prefixLen is the length of the
// account's key_prefix, which is not shown. period is the time that the counts cover.
func appendKey(reply []byte, protocol int, k *hotkeys.Counted, prefixLen int, period time.Duration) []byte {
	name, missing := k.Name()
	name = name[prefixLen:]
	if missing > 0 { // say how many bytes are missing, as SLOWLOG GET does
		name = append(strconv.AppendInt(append(name[:len(name):len(name)], "... ("...), int64(missing), 10), " more bytes)"...)
	}
	reply = resp.AppendMap(reply, protocol, 4)
	reply = redcon.AppendBulk(redcon.AppendBulkString(reply, "key"), name)
	reply = redcon.AppendInt(redcon.AppendBulkString(reply, "commands"), int64(k.Of(hotkeys.Commands)+0.5))
	reply = redcon.AppendInt(redcon.AppendBulkString(reply, "bytes"), int64(k.Of(hotkeys.Bytes)+0.5))
	return redcon.AppendInt(redcon.AppendBulkString(reply, "seconds"), int64(math.Ceil(period.Seconds())))
}
