package local

import (
	"bytes"
	"strconv"

	"ringmain/resp"
)

// Tracking has the options of a client's CLIENT TRACKING. Only the client's session changes them.
type Tracking struct {
	Broadcast, OptIn, OptOut, NoLoop bool
	Prefixes                         [][]byte // for Broadcast; if there are none, all keys are tracked
	added                            [][]byte // the part of Prefixes that the latest CLIENT TRACKING added
	// KeyPrefix is the key_prefix of the client's account. In requests to servers, Ringmain puts the key_prefix before
	// each of the client's prefixes.
	KeyPrefix []byte
	// Redirect is the id of the client that gets the invalidations, or 0. Broken is set once this client has missed one.
	Redirect int64
	Broken   bool
	// Caching is set by CLIENT CACHING. It applies only to the client's next command.
	Caching bool
}

const (
	errTrackingRedirect = "ERR A client can only redirect to a single other client"
	errTrackingPrefix   = "ERR PREFIX option requires BCAST mode to be enabled"
	errTrackingMode     = "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a different mode."
	errTrackingOpt      = "ERR OPTIN and OPTOUT are not compatible with BCAST"
	errTrackingBoth     = "ERR You can't specify both OPTIN mode and OPTOUT mode"
	errTrackingSwitch   = "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a different mode."
	errCachingOff       = "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled"
	errCachingYes       = "ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."
	errCachingNo        = "ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."
)

// ErrNoTarget is the error for a REDIRECT to an unknown client.
const ErrNoTarget = "ERR The client ID you want redirect to does not exist"

// maxPrefixes limits the prefixes of a client, because every server stores them.
const maxPrefixes = 1000

// ParseTracking parses the arguments of CLIENT TRACKING, beginning with ON or OFF. current has the options that the client
// uses now, or is nil if it does not use CLIENT TRACKING. wanted has the new options, or is nil if the command switches
// tracking off. text is the error's text, or "" if there is none. Unless redirect is 0, the caller must first look for the
// client with this id: as in Redis, ErrNoTarget comes before text, and even applies to OFF.
func ParseTracking(args [][]byte, current *Tracking) (wanted *Tracking, redirect int64, text string) {
	wanted = &Tracking{}
	text = wanted.readOptions(args)
	switch redirect = wanted.Redirect; {
	case text != "", bytes.EqualFold(args[0], []byte("off")):
		return nil, redirect, text
	case !bytes.EqualFold(args[0], []byte("on")):
		return nil, redirect, resp.TextSyntax
	}
	if text := wanted.conflict(current, wanted.added); text != "" {
		return nil, redirect, text
	}
	if current != nil {
		wanted.Prefixes = append(wanted.Prefixes, current.Prefixes...)
	}
	wanted.Prefixes = append(wanted.Prefixes, wanted.added...)
	return wanted, redirect, ""
}

// readOptions sets the options that follow ON or OFF, up to the first error. It returns the text of this error, or "".
func (t *Tracking) readOptions(args [][]byte) (text string) {
	for i := 1; i < len(args); i++ {
		more := i+1 < len(args)
		switch {
		case bytes.EqualFold(args[i], []byte("redirect")) && more:
			if t.Redirect != 0 {
				return errTrackingRedirect
			}
			i++
			id, ok := resp.ParseInteger(args[i])
			if !ok {
				return resp.TextNotInteger
			}
			if t.Redirect = id; id == 0 {
				return ErrNoTarget
			}
		case bytes.EqualFold(args[i], []byte("bcast")):
			t.Broadcast = true
		case bytes.EqualFold(args[i], []byte("optin")):
			t.OptIn = true
		case bytes.EqualFold(args[i], []byte("optout")):
			t.OptOut = true
		case bytes.EqualFold(args[i], []byte("noloop")):
			t.NoLoop = true
		case bytes.EqualFold(args[i], []byte("prefix")) && more:
			i++
			t.added = append(t.added, bytes.Clone(args[i]))
		default:
			return resp.TextSyntax
		}
	}
	return ""
}

// conflict checks the new options t. It returns an error if two of these options contradict each other, or if one
// contradicts the client's current options. If there is no conflict, it returns "". added has the prefixes from
// the command.
func (t *Tracking) conflict(current *Tracking, added [][]byte) string {
	switch {
	case !t.Broadcast && len(added) > 0:
		return errTrackingPrefix
	case current != nil && current.Broadcast != t.Broadcast:
		return errTrackingMode
	case t.Broadcast && (t.OptIn || t.OptOut):
		return errTrackingOpt
	case t.OptIn && t.OptOut:
		return errTrackingBoth
	case current != nil && (t.OptIn && current.OptOut || t.OptOut && current.OptIn):
		return errTrackingSwitch
	}
	var before [][]byte
	if current != nil {
		before = current.Prefixes
	}
	if len(before)+len(added) > maxPrefixes {
		return "ERR too many prefixes for one client"
	}
	for i, prefix := range added {
		if other := overlap(prefix, before); other != nil {
			return "ERR Prefix '" + string(prefix) + "' overlaps with an existing prefix '" + string(other) +
				"'. Prefixes for a single client must not overlap."
		}
		if other := overlap(prefix, added[i+1:]); other != nil {
			return "ERR Prefix '" + string(prefix) + "' overlaps with another provided prefix '" + string(other) +
				"'. Prefixes for a single client must not overlap."
		}
	}
	return ""
}

// overlap returns the first element of the slice others that begins with prefix, or that is itself the beginning of
// prefix. If there is no such element, it returns nil.
func overlap(prefix []byte, others [][]byte) []byte {
	for _, other := range others {
		if bytes.HasPrefix(prefix, other) || bytes.HasPrefix(other, prefix) {
			return other
		}
	}
	return nil
}

// AppendRequest appends the CLIENT TRACKING request for a server. repeated is set if the server already tracks keys for
// the client because of an earlier CLIENT TRACKING. In this case, the request has only the prefixes that the client's
// latest CLIENT TRACKING has added. Unless inbox is 0, the server redirects its invalidations to its client with this id.
func (t *Tracking) AppendRequest(dst []byte, repeated bool, inbox int64) []byte {
	prefixes := t.Prefixes
	if repeated {
		prefixes = t.added
	}
	if t.Broadcast && len(t.KeyPrefix) > 0 && len(prefixes) == 0 {
		if repeated { // no prefix is new, and without a prefix, CLIENT TRACKING would apply to the keys of all accounts
			return resp.AppendCommand(dst, "PING")
		}
		prefixes = [][]byte{nil} // only KeyPrefix, for all keys of this account
	}
	args := []string{"CLIENT", "TRACKING", "ON"}
	if inbox != 0 {
		args = append(args, "REDIRECT", strconv.FormatInt(inbox, 10))
	}
	for _, option := range []struct {
		on   bool
		name string
	}{{t.Broadcast, "BCAST"}, {t.OptIn, "OPTIN"}, {t.OptOut, "OPTOUT"}, {t.NoLoop, "NOLOOP"}} {
		if option.on {
			args = append(args, option.name)
		}
	}
	for _, prefix := range prefixes {
		args = append(args, "PREFIX", string(t.KeyPrefix)+string(prefix))
	}
	return resp.AppendCommand(dst, args...)
}

// clientCaching answers CLIENT CACHING YES|NO.
func clientCaching(_ *Answers, c *Call) {
	t := c.Client.Tracking
	yes := bytes.EqualFold(c.Args[2], []byte("yes"))
	switch {
	case t == nil:
		c.fail(errCachingOff)
	case !yes && !bytes.EqualFold(c.Args[2], []byte("no")):
		c.fail(resp.TextSyntax)
	case yes && !t.OptIn:
		c.fail(errCachingYes)
	case !yes && !t.OptOut:
		c.fail(errCachingNo)
	default:
		t.Caching = true
		c.ok()
	}
}

// clientTrackingInfo answers CLIENT TRACKINGINFO.
func clientTrackingInfo(_ *Answers, c *Call) {
	flags := []string{"off"}
	var prefixes [][]byte
	if t := c.Client.Tracking; t != nil {
		flags, prefixes = t.flags(), t.Prefixes
		if t.Broadcast && len(prefixes) == 0 {
			prefixes = [][]byte{nil} // Redis shows the empty prefix
		}
	}
	c.mapping(3)
	c.bulk("flags")
	c.Out = resp.AppendSet(c.Out, c.Client.Protocol, len(flags))
	for _, flag := range flags {
		c.bulk(flag)
	}
	c.bulk("redirect")
	c.integer(c.Client.Tracking.Redirection())
	c.bulk("prefixes")
	c.array(len(prefixes))
	for _, prefix := range prefixes {
		c.bulk(string(prefix))
	}
}

// flags returns the words that CLIENT TRACKINGINFO shows for the options, in the order of Redis.
func (t *Tracking) flags() []string {
	flags := []string{"on"}
	for _, flag := range []struct {
		set  bool
		name string
	}{{t.Broadcast, "bcast"}, {t.OptIn, "optin"}, {t.OptIn && t.Caching, "caching-yes"}, {t.OptOut, "optout"},
		{t.OptOut && t.Caching, "caching-no"}, {t.NoLoop, "noloop"}, {t.Broken, "broken_redirect"}} {
		if flag.set {
			flags = append(flags, flag.name)
		}
	}
	return flags
}

// Redirection returns Redirect, or -1 if t is nil.
func (t *Tracking) Redirection() int64 {
	if t == nil {
		return -1
	}
	return t.Redirect
}

// clientGetRedir answers CLIENT GETREDIR.
func clientGetRedir(_ *Answers, c *Call) { c.integer(c.Client.Tracking.Redirection()) }
