package config

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file reads the parameters that providers and client libraries add to the URL of a server. No error quotes a value, which
// may be a password.

// urlParameters is what the parameters of a URL ask for. Texts are "" unless a parameter sets them.
type urlParameters struct {
	database           string
	username, password string
	secure             string // true or false
	tls                PoolTLS
	skipsName          bool     // the client does not compare the certificate with the host name
	leftOut            []string // the names of those that only tune a client library
}

// verifyFull is the default of PoolTLS.Verify.
const verifyFull = "full"

// parameterReaders has a function for each parameter that means something to Ringmain, by the results of parameterKey.
var parameterReaders = byParameter(map[string]func(p *urlParameters, value string) error{
	"db database":            func(p *urlParameters, v string) error { return setOnce(&p.database, v) },
	"username user":          func(p *urlParameters, v string) error { return setOnce(&p.username, v) },
	"password pass pwd auth": func(p *urlParameters, v string) error { return setOnce(&p.password, v) },
	"protocol":               (*urlParameters).readProtocol,
	"ssl tls usessl usetls":  (*urlParameters).readSecure,

	"sslcacerts sslcafile sslcacert tlscafile tlscacertfile cafile cacert": func(p *urlParameters, v string) error {
		return setOnce(&p.tls.CAFile, v)
	},
	"sslcertfile tlscertfile ssllocalcert": func(p *urlParameters, v string) error { return setOnce(&p.tls.CertFile, v) },
	"sslkeyfile tlskeyfile ssllocalpk":     func(p *urlParameters, v string) error { return setOnce(&p.tls.KeyFile, v) },
	"sni servername sslservername tlsservername sslpeername": func(p *urlParameters, v string) error {
		return setOnce(&p.tls.ServerName, v)
	},
	"sslcertreqs verifypeer sslverifypeer sslverify rejectunauthorized tlsrejectunauthorized": (*urlParameters).readVerify,
	"skipverify tlsskipverify insecureskipverify tlsinsecureskipverify insecure tlsinsecure":  (*urlParameters).readSkipVerify,
	"sslcheckhostname sslverifypeername verifypeername":                                       (*urlParameters).readCheckName,

	"prefix keyprefix namespace": refusal("would change the names of keys: leave it in the application's URL, " +
		"or give the application an account with key_prefix"),
	"sentinelmasterid mastername master servicename redissentinel sentinel sentinels": refusal(
		"is for Redis Sentinel: use a file with discovery: sentinel"),
	"addr host port path": refusal("names another address: give each server as a node of its own"),
})

// tuningParameters only concern a client's own connections, for which Ringmain has its settings. They are results of parameterKey.
var tuningParameters = strings.Fields(`
	family name clientname connectionname libname libraryname libversion libraryversion
	timeout connecttimeout connectiontimeout dialtimeout readtimeout writetimeout readwritetimeout commandtimeout sockettimeout
	socketconnecttimeout synctimeout asynctimeout idletimeout pooltimeout
	keepalive socketkeepalive tcpkeepalive nodelay tcpnodelay healthcheckinterval pinginterval
	retryontimeout retryonerror retryinterval maxretries maxretriesperrequest minretrybackoff maxretrybackoff reconnectattempts
	dialerretries dialerretrytimeout connectretry maxredirects failingtimeoutseconds abortconnect
	poolsize poolfifo maxconnections maxactiveconns maxidleconns minidleconns maxconcurrentdials maxconnage connmaxidletime
	connmaxlifetime connmaxlifetimejitter pipelinepoolsize pipelinereadbuffersize pipelinewritebuffersize persistent persistentid
	lazy lazyconnect enablereadycheck enableofflinequeue enableautopipelining decoderesponses encoding encodingerrors charset
	cluster rediscluster readonly routebylatency routebylatencytolerance routerandomly`)

// byParameter returns a map with an entry for each word in the keys of table.
func byParameter[V any](table map[string]V) map[string]V {
	all := map[string]V{}
	for names, v := range table {
		for name := range strings.FieldsSeq(names) {
			all[name] = v
		}
	}
	return all
}

var nameSeparators = strings.NewReplacer("_", "", "-", "", ".", "", "[", "", "]", "")

// parameterKey returns the same text for all spellings of a name, such as pool_size and poolSize.
func parameterKey(name string) string { return nameSeparators.Replace(strings.ToLower(name)) }

// parameterName matches what looks like the name of a parameter.
var parameterName = regexp.MustCompile(`^[A-Za-z][\w.\[\]-]{0,39}$`)

// hasSocketParameters reports whether the address of a Unix socket ends with parameters. A ? can also be part of a path, so
// without the // of a URL, the first parameter must be a known one.
func hasSocketParameters(address string) bool {
	path, query, _ := strings.Cut(address, "?")
	name, _, hasValue := strings.Cut(query, "=")
	key := parameterKey(name)
	isKnown := parameterReaders[key] != nil || slices.Contains(tuningParameters, key)
	return isUnix(path) && hasValue && (isKnown || strings.HasPrefix(path, unixPrefix+"//"))
}

// serverAfterPlus matches a parameter in which a plus is followed by an address, and so stands for no space.
var serverAfterPlus = regexp.MustCompile(`\+(unix:/|\[[^\]]*\]:|([\w.-]+:\d+|\d+(\.\d+){3})($|[+/?#:]))`)

// freeTextParameters are the tuningParameters whose values can have several words.
var freeTextParameters = strings.Fields(
	"name clientname connectionname libname libraryname libversion libraryversion persistent persistentid retryonerror")

// secondWord matches a value that goes on after a space or plus, or with a port.
var secondWord = regexp.MustCompile(`.[ +].|[.\pL].*:\d`)

// hidesServer reports whether a parameter that would be left out has more than its number or word, such as a host without a port.
func hidesServer(key, value string) bool {
	_, err := strconv.ParseFloat(strings.ReplaceAll(value, " ", "+"), 64)
	return err != nil && secondWord.MatchString(value) && slices.Contains(tuningParameters, key) && !slices.Contains(freeTextParameters, key)
}

// parseParameters parses the part of a URL after the ?.
func parseParameters(query string) (p urlParameters, _ error) {
	switch {
	case strings.Contains(query, "://"):
		return p, errSeveralURLs
	case strings.Contains(query, "@"):
		return p, errors.New("the URL has parameters with an @, or a password with a ?: write these characters as %40 and %3F")
	case strings.ContainsFunc(query, func(r rune) bool { return isPadding(r) || strings.ContainsRune(quotes+",;<>", r) }):
		return p, errors.New("the parameters of the URL have a space, a quote or a separator other than &: remove or percent-encode it")
	}
	for i, pair := range strings.Split(query, "&") {
		if pair == "" {
			continue
		}
		name, value, hasValue := strings.Cut(pair, "=")
		name, errName := url.QueryUnescape(name)
		value, errValue := url.QueryUnescape(value)
		if errName != nil || errValue != nil {
			return p, errors.New("the parameters of the URL are not percent-encoded: write a % as %25")
		}
		key := parameterKey(name)
		switch read := parameterReaders[key]; {
		case serverAfterPlus.MatchString(pair), hidesServer(key, value):
			return p, fmt.Errorf("parameter %d of the URL seems to contain another server: write a replica as host:port, "+
				"in a file under replicas, and a space in a value as %%20", i+1)
		case read != nil:
			if err := read(&p, value); err != nil {
				return p, fmt.Errorf("the parameter %s of the URL %w", name, err)
			}
		case slices.Contains(tuningParameters, key):
			p.leftOut = append(p.leftOut, name)
		case hasValue && p.password == "" && parameterName.MatchString(name):
			return p, fmt.Errorf("the URL has the unknown parameter %s, which may matter: remove it", name)
		default:
			return p, fmt.Errorf("parameter %d of the URL is unknown: remove it, or write a & in a password as %%26", i+1)
		}
	}
	return p, nil
}

var errContradicts = errors.New("contradicts another one: remove one of them")

// setOnce sets a text, unless it has another value already.
func setOnce(text *string, value string) error {
	if *text != "" && *text != value {
		return errContradicts
	}
	*text = value
	return nil
}

func refusal(cause string) func(*urlParameters, string) error {
	return func(*urlParameters, string) error { return errors.New(cause) }
}

// readProtocol only checks the value, because each client chooses its own protocol.
func (*urlParameters) readProtocol(value string) error {
	if version := strings.TrimPrefix(strings.ToLower(value), "resp"); version != "2" && version != "3" {
		return errors.New("must be 2 or 3")
	}
	return nil
}

func (p *urlParameters) readSecure(value string) error {
	on, err := TypedBool(value)
	if err != nil {
		return err
	}
	return setOnce(&p.secure, strconv.FormatBool(on))
}

func (p *urlParameters) readVerify(value string) error {
	word := strings.TrimPrefix(strings.TrimPrefix(strings.ToLower(value), "ssl."), "cert_")
	on, err := TypedBool(word)
	switch {
	case word == VerifyCA:
		p.skipsName = true
	case word == VerifyNone, err == nil && !on:
		return setOnce(&p.tls.Verify, VerifyNone)
	case !on && !slices.Contains([]string{"required", "optional", verifyFull, "2"}, word): // a client checks an optional one, too
		return errors.New("must be required or none")
	}
	return setOnce(&p.tls.Verify, verifyFull)
}

func (p *urlParameters) readSkipVerify(value string) error {
	skips, err := TypedBool(value)
	if err != nil || !skips {
		return err
	}
	return setOnce(&p.tls.Verify, VerifyNone)
}

func (p *urlParameters) readCheckName(value string) error {
	checks, err := TypedBool(value)
	p.skipsName = !checks
	return err
}

// apply completes u, which has the part of the URL before the parameters.
func (p *urlParameters) apply(u *serverURL) error {
	if p.database != "" {
		n, err := strconv.ParseUint(p.database, 10, 31)
		switch {
		case err != nil:
			return errors.New("the parameter db of the URL must be the number of a database, such as db=0")
		case u.database >= 0 && u.database != int(n):
			return errors.New("the parameter db contradicts the path of the URL: remove one of them")
		}
		u.database = int(n)
	}
	if p.username == "default" {
		p.username = ""
	}
	errName := setOnce(&u.username, cmp.Or(p.username, u.username))
	errPassword := setOnce(&u.password, cmp.Or(p.password, u.password))
	switch {
	case errName != nil || errPassword != nil:
		return errors.New("a parameter contradicts the login in the URL: remove one of them")
	case u.password != "" && isUnix(u.address):
		return errSocketLogin
	case u.username != "" && u.password == "":
		return errNoPassword
	case u.secure && p.secure == "false":
		return errors.New("a parameter turns TLS off, and so contradicts the scheme of the URL: remove it, or write redis://")
	}
	u.secure = u.secure || p.secure == "true"
	if !u.secure && p.tls == (PoolTLS{Verify: VerifyNone}) {
		p.tls.Verify = ""
	}
	if !u.secure && p.tls != (PoolTLS{}) {
		return errors.New("the URL has parameters for TLS, but does not use it: write rediss://, or remove them")
	}
	if p.skipsName && p.tls.CAFile != "" && p.tls.Verify != VerifyNone {
		p.tls.Verify = VerifyCA
	}
	return nil
}

// notes returns what Ringmain does differently than the parameters say.
func (p *urlParameters) notes(u *serverURL) (notes []string) {
	if len(p.leftOut) > 0 {
		notes = append(notes, "Ringmain has its own settings for connections, and leaves out the URL's "+strings.Join(p.leftOut, ", "))
	}
	if u.secure && p.skipsName && p.tls.ChecksName() {
		notes = append(notes, "Ringmain checks the host name in a certificate, unless ssl_ca_certs says whom to trust")
	}
	return notes
}

// tlsTexts returns the settings that a URL can have, by their keys.
func (t *PoolTLS) tlsTexts() map[string]*string {
	return map[string]*string{
		"ca_file": &t.CAFile, "cert_file": &t.CertFile, "key_file": &t.KeyFile, "server_name": &t.ServerName, "verify": &t.Verify,
	}
}

// withoutDefault returns t with the usual way to say that certificates are fully checked.
func (t PoolTLS) withoutDefault() PoolTLS {
	if t.Verify == verifyFull {
		t.Verify = ""
	}
	return t
}
