package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// schemes says for each scheme of a server's URL whether it stands for TLS.
var schemes = map[string]bool{"redis": false, "rediss": true, "valkey": false, "valkeys": true}

// serverURL is a parsed URL of a server.
type serverURL struct {
	address            string // host:port
	username, password string
	database           int // -1 if the URL names none
	secure             bool
}

// isURL reports whether an address is meant as a URL. unix:///path is an ordinary address, unless it has a login or parameters.
func isURL(text string) bool {
	rest, _ := strings.CutPrefix(text, unixPrefix+"//")
	hasLogin := strings.Contains(rest, "password=") || !strings.HasPrefix(rest, "/") && strings.Contains(rest, "@")
	return strings.Contains(text, "://") && (!isUnix(text) || hasLogin) || hasSocketParameters(text)
}

var (
	errSocketLogin = errors.New("the address of a Unix socket cannot have a login: write it in auth of a configuration file")
	errSeveralURLs = errors.New("has several URLs: give each as a node of its own")
	errNoPassword  = errors.New("the URL has a user, but no password: write user:password@ before the host")
)

// parseServer parses a URL with its parameters. Those for the login, the database and the scheme are also in the serverURL.
func parseServer(text string) (serverURL, urlParameters, error) {
	text, isInsecure := strings.CutSuffix(strings.TrimSpace(text), "#insecure") // as in redis-rs
	base, query, _ := strings.Cut(text, "?")
	if isInsecure {
		query += "&insecure=true"
	}
	p, err := parseParameters(query)
	if err != nil {
		return serverURL{}, p, err
	}
	u := serverURL{address: base, database: -1}
	if !isUnix(base) || isURL(base) {
		u, err = parseURL(base)
	}
	if err != nil {
		return serverURL{}, p, err
	}
	if p.password != "" && loneWord.MatchString(base) {
		p.username = cmp.Or(p.username, u.password)
		u.password = ""
	}
	if err := p.apply(&u); err != nil {
		return serverURL{}, p, err
	}
	return u, p, nil
}

// loneWord matches a URL whose login has no colon. If a parameter has the password, this word is the user.
var loneWord = regexp.MustCompile(`^\w+://[^:]*@`)

// serverInLogin matches a list of servers of which all but the last would be taken for the password.
var serverInLogin = regexp.MustCompile(`@([\w.-]+|\[[^\]]*\]):\d+(/\d*)?[+,; ].*@`)

// parseURL parses scheme://[[user:]password@]host[:port][/database]. Unlike net/url, it accepts the / and # that services leave
// unescaped in passwords, and its errors quote nothing: any part of a malformed URL may be the password.
func parseURL(text string) (serverURL, error) {
	scheme, rest, _ := strings.Cut(strings.TrimSpace(text), "://")
	secure, known := schemes[strings.ToLower(scheme)]
	switch {
	case isUnix(text):
		return serverURL{}, errSocketLogin
	case !known:
		return serverURL{}, errors.New("the URL must begin with redis://, or with rediss:// for TLS")
	case strings.Contains(rest, "://"):
		return serverURL{}, errSeveralURLs
	case serverInLogin.MatchString(rest):
		return serverURL{}, errors.New("the URL has several servers with a login: begin each with redis://, or write an @ in a password as %40")
	}
	u := serverURL{secure: secure, database: -1}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		if err := u.readLogin(rest[:at]); err != nil {
			return serverURL{}, err
		}
		rest = rest[at+1:]
	}
	place, database, _ := strings.Cut(rest, "/")
	if u.address = urlAddress(place); u.address == "" {
		return serverURL{}, errors.New("the URL has no valid host and port: write it like redis://user:password@host:6379/0, with an IPv6 address in brackets, and a comma in the password as %2C")
	}
	if database != "" {
		n, err := strconv.ParseUint(database, 10, 31)
		if err != nil {
			return serverURL{}, errors.New("the path of the URL must be the number of a database, such as /0")
		}
		u.database = int(n)
	}
	return u, nil
}

// readLogin reads the part of a URL before the @. As in redis-cli, a single word is the password.
func (u *serverURL) readLogin(text string) error {
	username, password, both := strings.Cut(text, ":")
	if !both {
		username, password = "", text
	}
	var errName, errPassword error
	u.username, errName = url.PathUnescape(username)
	u.password, errPassword = url.PathUnescape(password)
	if u.username == "default" {
		u.username = ""
	}
	switch {
	case errName != nil || errPassword != nil:
		return errors.New("the login in the URL is not percent-encoded: write a % as %25")
	case u.username != "" && u.password == "":
		return errNoPassword
	}
	return nil
}

// urlAddress returns the host:port for the host of a URL and its optional port, or "" if they are not valid.
func urlAddress(place string) string {
	place, err := url.PathUnescape(place) // the zone of an IPv6 address begins with %25
	if err != nil || strings.ContainsFunc(place, notVisible) || strings.Contains(place, "@") {
		return ""
	}
	if _, _, err := net.SplitHostPort(place); err != nil {
		place += ":6379"
	}
	if a, err := splitAddress(place); err != nil || a.host == "" || a.port == 0 {
		return ""
	}
	return place
}

// urlGroup is a pool or a quorum: servers that share a login, a TLS setting and a database.
type urlGroup struct {
	path, kind string
	auth       *Auth
	secure     *PoolTLS
	database   *int // nil for a quorum
	// first is the group's first URL, and firstPath its place.
	first     *serverURL
	firstPath string
	tls       PoolTLS  // what the parameters of the first URL ask for
	notes     []string // about parameters that are left out
	malformed bool     // the latest URL could not be parsed
}

// readURLs replaces the URLs of servers with their addresses, and moves the rest into the settings of their pool or quorum. So
// no other code sees a URL, or can show its password.
func (d *decoder) readURLs(c *Config) {
	for _, name := range slices.Sorted(maps.Keys(c.Pools)) {
		p := c.Pools[name]
		g := &urlGroup{path: join("pools", name), kind: "pool", auth: &p.Auth, secure: &p.Secure, database: &p.Database}
		for i := range p.Nodes {
			n, path := &p.Nodes[i], fmt.Sprintf("%s.nodes[%d]", g.path, i)
			d.readURL(g, path+".address", &n.Address)
			for k := range n.Replicas {
				d.readURL(g, fmt.Sprintf("%s.replicas[%d]", path, k), &n.Replicas[k])
			}
		}
		d.useURL(c, g)
	}
	for _, name := range slices.Sorted(maps.Keys(c.Quorums)) {
		q := c.Quorums[name]
		g := &urlGroup{path: join("quorums", name), kind: "quorum", auth: &q.Auth, secure: &q.Secure}
		for i := range q.Nodes {
			d.readURL(g, fmt.Sprintf("%s.nodes[%d]", g.path, i), &q.Nodes[i])
		}
		d.useURL(c, g)
	}
}

// readURL replaces a URL in *address with its host:port, or with "" if it is not valid.
func (d *decoder) readURL(g *urlGroup, path string, address *string) {
	if !isURL(*address) {
		if g.malformed { // perhaps a piece of its password, after a comma
			*address, d.broken = "", append(d.broken, path)
		}
		return
	}
	u, parameters, err := parseServer(*address)
	*address, g.malformed = u.address, err != nil
	if err == nil {
		if u.database < 0 && g.database != nil {
			u.database = *g.database
		}
		err = cmp.Or(d.conflict(g, &u), g.tlsConflict(&parameters.tls))
	}
	switch {
	case err != nil:
		d.broken = append(d.broken, path)
		d.problems.add(Problem{Path: path, Line: d.lineOf(path), Message: err.Error()})
	case g.first == nil:
		g.first, g.firstPath = &u, path
		g.tls = parameters.tls.withoutDefault()
	}
	for _, note := range parameters.notes(&u) {
		if !slices.Contains(g.notes, note) {
			g.notes = append(g.notes, note)
		}
	}
}

// conflict returns an error if a URL contradicts the settings of its group, or an earlier URL.
func (d *decoder) conflict(g *urlGroup, u *serverURL) error {
	first := cmp.Or(g.first, u)
	_, setsTLS := d.lines[g.path+".tls"]
	_, setsDatabase := d.lines[g.path+".database"]
	switch {
	case u.password != "" && (g.auth.Username != "" || g.auth.source().given() > 0):
		return fmt.Errorf("the URL has a login, and so has %s.auth: remove one of them", g.path)
	case setsTLS && u.secure != g.secure.On:
		return fmt.Errorf("the URL contradicts %s.tls: write rediss:// with TLS, and redis:// without", g.path)
	case g.database == nil && u.database > 0:
		return errors.New("a quorum uses database 0: remove the number from the URL")
	case g.database != nil && setsDatabase && u.database != *g.database:
		return fmt.Errorf("the URL has another database than %s.database: remove one of them", g.path)
	case u.username != first.username || u.password != first.password:
		return fmt.Errorf("the URL has another login than the first one, but a %s has one login: create the same account on all its servers%s", g.kind, g.orOwn("auth"))
	case u.secure != first.secure:
		return fmt.Errorf("the URL has another scheme than the first one: use TLS for all servers of the %s, or for none%s", g.kind, g.orOwn("tls"))
	case g.database != nil && u.database != first.database:
		return errors.New("the URL has another database than the first one: use the same number on all servers of the pool")
	}
	return nil
}

// orOwn returns the end of the advice for a server that needs a section of its own.
func (g *urlGroup) orOwn(section string) string {
	if g.kind != "pool" {
		return ""
	}
	return fmt.Sprintf("; or, in a file, write this one as host:port, and give it its own %s in the pool's addresses", section)
}

// tlsConflict is like conflict, for what the parameters of a URL say about TLS.
func (g *urlGroup) tlsConflict(asked *PoolTLS) error {
	if g.first != nil && asked.withoutDefault() != g.tls {
		return fmt.Errorf("the URL has other parameters for TLS than the first one: use the same on all servers of the %s%s", g.kind, g.orOwn("tls"))
	}
	texts, written := asked.tlsTexts(), g.secure.tlsTexts()
	for _, key := range slices.Sorted(maps.Keys(texts)) {
		if *texts[key] != "" && *written[key] != "" && *texts[key] != *written[key] {
			return fmt.Errorf("a parameter of the URL contradicts %s.tls.%s: remove one of them", g.path, key)
		}
	}
	return nil
}

// useURL gives a group the settings of its URLs.
func (d *decoder) useURL(c *Config, g *urlGroup) {
	u := g.first
	if u == nil {
		return
	}
	for _, note := range g.notes {
		c.note("%s: %s", g.path, note)
	}
	g.secure.On = g.secure.On || u.secure
	asked := g.tls.tlsTexts()
	for key, text := range g.secure.tlsTexts() {
		*text = cmp.Or(*text, *asked[key])
	}
	if g.database != nil {
		*g.database = u.database
	}
	if u.password == "" {
		return
	}
	g.auth.Username, g.auth.Password = u.username, NewSecret(u.password)
	// For passwordWarning, the password is where the URL is.
	password := g.path + ".auth.password"
	d.lines[password] = d.lineOf(g.firstPath)
	for _, path := range []string{g.firstPath, strings.TrimSuffix(g.firstPath, ".address")} {
		if _, variable := d.replaced[path]; variable {
			d.replaced[password] = replacement{}
		}
	}
}

// ErrLogin refuses an argument for which MayHaveLogin holds, without repeating it.
var ErrLogin = errors.New("write HOST:PORT, without a URL or a login")

// MayHaveLogin reports whether a text that should be a plain address is a URL, or may contain a password in another form.
func MayHaveLogin(text string) bool {
	isSecret := strings.Contains(text, "@") || setting.MatchString(text) || passwordParameter.MatchString(text)
	return isURL(text) || isSecret && CheckServer("node", text) != nil
}

// HideLogins replaces all between the first :// and the last @ of each line, and the parameters from a password on. It is for
// the log, and for messages that repeat a command line.
func HideLogins(message string) string {
	message = passwordParameter.ReplaceAllString(message, "${1}"+hidden+"${2}")
	return logins.ReplaceAllString(message, "://"+hidden+"@")
}

var (
	logins            = regexp.MustCompile(`://.*@`)
	passwordParameter = regexp.MustCompile(`(?i)([?&,][\w.-]*(?:pass[_.-]?word|pass|pwd|auth|token)=)[^\s@]*(?:(@)\S*)?`)
)
