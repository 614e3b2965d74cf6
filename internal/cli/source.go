package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"ringmain/internal/config"
	"ringmain/internal/pools"
	"ringmain/internal/state/advice"
)

// Source is where a command gets its configuration: a file, or flags and environment variables. It is complete after
// Flags.Parse, and any goroutine may then use it.
type Source struct {
	file      config.File
	inline    config.Inline
	members   *string  // the flag, which readVariables splits
	hasInline bool     // inline is used instead of file
	notes     []string // about what is not used
	unused    []unusedVariable
	kind      atomic.Int32
	site      advice.Site

	sidecarValues   map[string][]string // as typed, by the name of the flag
	sidecarSwitches map[string]*bool    // by the name of the flag

	serves          bool   // the command is serve
	isInstalled     bool   // findInstalled has chosen file
	unusedInstalled string // for serve, a note if other commands would use the installed file
}

// configUsage explains --config for commands that find the installed file.
const configUsage = "the configuration `FILE` (default config.yaml, or else " + installedFile + ")"

// ConfigToServe is Config for serve, which reads the installed file only if --config names it.
func (f *Flags) ConfigToServe() *Source {
	s := f.Config()
	s.serves = true
	f.Lookup("config").Usage = "the configuration `FILE` (default config.yaml)"
	f.show(proxyFlags...)
	return s
}

// Config defines the flags that select the configuration. The help only shows those that find a running Ringmain.
func (f *Flags) Config() *Source {
	s := &Source{}
	f.StringVar(&s.file.Path, "config", "", configUsage)
	s.file.Path = config.DefaultFile
	f.Func("node", "instead of a file: the `URL` of a server, repeated for more (RINGMAIN_NODES, with commas)", func(url string) error {
		nodes := config.TypedNodes(url, false)
		if len(nodes) == 0 {
			nodes = []string{""} // which choose reports
		}
		s.inline.Nodes = append(s.inline.Nodes, nodes...)
		return nil
	})
	f.StringVar(&s.inline.Listen, "listen", "", "instead of a file: the `ADDRESS` for clients, unix:PATH or HOST:PORT (RINGMAIN_LISTEN)")
	f.StringVar(&s.inline.Admin, "admin", "", "instead of a file: the `HOST:PORT` for operators (RINGMAIN_ADMIN)")
	f.BoolVar(&s.inline.AllowOpen, "allow-open", false, "instead of a file: let other machines connect without a login (RINGMAIN_ALLOW_OPEN)")
	f.StringVar(&s.inline.Data, "data", "", "instead of a file: be a fleet's member, which moves keys and fails over, with this `FOLDER` (RINGMAIN_DATA)")
	s.members = f.list("members", "with --data, for three or five members: their `ADDRESSES`, as HOST:PORT with commas (RINGMAIN_MEMBERS)")
	f.StringVar(&s.inline.Member, "member", "", "with --members: this member's own `HOST:PORT`, on which it listens (RINGMAIN_MEMBER)")
	s.defineSidecarFlags(f)
	f.source = s
	f.hide(proxyFlags...)
	return s
}

// variables are the environment variables that can replace a file.
var variables = append([]string{"RINGMAIN_NODES", "RINGMAIN_LISTEN", "RINGMAIN_ADMIN", "RINGMAIN_ALLOW_OPEN", config.ClientPasswordVariable,
	"RINGMAIN_DATA", "RINGMAIN_MEMBERS", "RINGMAIN_MEMBER"}, sidecarVariables...)

// choose decides between the file, and the flags and variables. They are never mixed. The error is about the command line.
func (s *Source) choose(f *Flags) error {
	s.file.Optional = !f.Given("config")
	s.unused = misspeltVariables()
	var invalid error
	if s.site, invalid = advice.SiteOf(os.Getenv, s.file.Path); invalid != nil {
		s.notes = append(s.notes, invalid.Error())
	}
	forMember := slices.ContainsFunc([]string{"data", "members", "member"}, f.Given)
	sidecarFlag := slices.IndexFunc(sidecarFlags, f.Given)
	flagged := forMember || sidecarFlag >= 0 || slices.ContainsFunc([]string{"node", "listen", "admin", "allow-open"}, f.Given)
	set := slices.DeleteFunc(slices.Clone(variables), func(name string) bool {
		value, exists := os.LookupEnv(name)
		return value == "" && (!exists || name != "RINGMAIN_NODES" || s.hasFile()) // an empty list must not start embedded servers
	})
	if !flagged && s.file.Optional {
		s.findInstalled(set)
	}
	switch {
	case forMember && !s.file.Optional:
		return errors.New("--config cannot be used with --data, --members or --member: write topology.raft in the file")
	case sidecarFlag >= 0 && !s.file.Optional:
		return fmt.Errorf("--config cannot be used with --%s: write this setting in the file, as ringmain generate config sidecar shows", sidecarFlags[sidecarFlag])
	case f.Given("data") && s.inline.Data == "":
		return errors.New("--data is empty: give it a folder")
	case flagged && !s.file.Optional:
		return errors.New("--config cannot be used with --node, --listen, --admin or --allow-open: write these settings in the file")
	case slices.Contains(s.inline.Nodes, ""):
		return errors.New("--node is empty: give it the URL of a server")
	case flagged:
	case len(set) == 0:
		return nil
	case s.hasFile():
		text := s.fileText()
		set = slices.DeleteFunc(set, func(name string) bool { return mentions(text, name) }) // the file reads these itself
		if !s.file.Optional || !slices.Contains(set, "RINGMAIN_NODES") {
			for _, name := range set {
				s.unused = append(s.unused, ignoredVariable(name, s.file.Path))
			}
			return nil
		}
	case !s.file.Optional && !slices.Contains(set, "RINGMAIN_NODES"): // the image names a file, which RINGMAIN_NODES replaces
		return nil
	}
	if s.hasInline = true; s.hasFile() {
		s.notes = append(s.notes, s.file.Path+" is not used, because the configuration is in flags or RINGMAIN_NODES")
	}
	return s.readVariables(f)
}

// readVariables fills in the settings that no flag has given.
func (s *Source) readVariables(f *Flags) (err error) {
	in := &s.inline
	variable := func(name string) string { return strings.TrimSpace(os.Getenv(name)) }
	if list, exists := os.LookupEnv("RINGMAIN_NODES"); exists && !f.Given("node") {
		in.Nodes = config.TypedNodes(list, true)
		if len(in.Nodes) == 0 {
			return errors.New("RINGMAIN_NODES has no server: set it to URLs, separated by commas")
		}
	}
	if f.Given("node") && variable("RINGMAIN_NODES") != "" {
		s.notes = append(s.notes, "RINGMAIN_NODES is not used, because --node gives the servers")
	}
	in.Listen = config.TypedAddress(cmp.Or(in.Listen, variable("RINGMAIN_LISTEN")))
	in.Admin = config.TypedAddress(cmp.Or(in.Admin, variable("RINGMAIN_ADMIN")))
	in.Data = cmp.Or(in.Data, config.TypedPath(variable("RINGMAIN_DATA")))
	in.Member = config.TypedAddress(cmp.Or(in.Member, variable("RINGMAIN_MEMBER")))
	in.Members = config.TypedNodes(cmp.Or(*s.members, variable("RINGMAIN_MEMBERS")), true)
	in.Login = os.Getenv(config.ClientPasswordVariable) != ""
	if open := variable("RINGMAIN_ALLOW_OPEN"); open != "" && !f.Given("allow-open") {
		if in.AllowOpen, err = config.TypedBool(open); err != nil {
			return fmt.Errorf("RINGMAIN_ALLOW_OPEN %w", err)
		}
	}
	return s.readSidecarSettings(f)
}

func (s *Source) hasFile() bool {
	_, err := os.Stat(s.file.Path)
	return !errors.Is(err, fs.ErrNotExist)
}

// fileText returns the contents of the file, or "" if it cannot be read, or only once.
func (s *Source) fileText() string {
	if s.file.CanReload() != nil {
		return ""
	}
	data, _ := config.ReadFile(s.file.Path) // loading the file reports the error
	return string(data)
}

// String names the source in messages.
func (s *Source) String() string {
	if s.hasInline {
		return "the configuration"
	}
	return s.file.Path
}

// Path returns the path of the file, or "" if flags and variables are used.
func (s *Source) Path() string {
	if s.hasInline {
		return ""
	}
	return s.file.Path
}

// Site returns where this process runs.
func (s *Source) Site() advice.Site { return s.site }

// CanReload returns an error if the source cannot be read again.
func (s *Source) CanReload() error {
	if s.hasInline {
		return nil
	}
	return s.file.CanReload()
}

// Load returns the configuration for serve, and the text of its file, if any. Without a file, it asks the nodes whether they are
// a Redis Cluster, see recognise. The error is like that of config.Load. For serve, it can also be Config.Refusals.
func (s *Source) Load(ctx context.Context) (cfg *config.Config, text []byte, err error) {
	if !s.hasInline {
		cfg, text, err = s.file.Load()
	} else if err = s.recognise(ctx); err == nil {
		cfg, err = s.loadInline()
	}
	if err != nil {
		return nil, nil, err
	}
	if s.annotate(cfg, string(text)); s.serves && len(cfg.Refusals) > 0 {
		return nil, nil, cfg.Refusals
	}
	return cfg, text, nil
}

// Reload is Load for a source that has been read before.
func (s *Source) Reload(ctx context.Context) (*config.Config, error) {
	if err := s.CanReload(); err != nil {
		return nil, err
	}
	cfg, _, err := s.Load(ctx)
	return cfg, err
}

// loadInline returns the configuration in the flags and variables, with what is known about the nodes so far.
func (s *Source) loadInline() (*config.Config, error) {
	in := s.inline
	if len(in.Nodes) == 0 {
		if s.hasFile() { // embedded servers would take the place of the file's servers
			return nil, fmt.Errorf("flags do not change %s: write the setting there, or give the servers with --node", s.file.Path)
		}
		if _, err := config.LoadDefault(); err != nil { // there is a file with a similar name
			return nil, err
		}
	}
	kind := s.kind.Load()
	in.Cluster = kind == cluster
	cfg, err := in.Load()
	if err == nil && kind == unknown && len(in.Nodes) > 0 {
		cfg.Notes = append(cfg.Notes, unknownKind)
	}
	return cfg, err
}

// read returns the configuration for other commands than serve, which need a file or flags. With offline, it connects to nothing.
func (s *Source) read(ctx context.Context, offline bool) (cfg *config.Config, err error) {
	var text string
	switch {
	case !s.hasInline:
		cfg, err = config.Load(s.file.Path)
		if notes := s.allNotes(); err != nil && !s.hasFile() && len(notes) > 0 { // a misspelt RINGMAIN_NODES is the likely cause
			err = fmt.Errorf("%w; %s", err, strings.Join(notes, "; "))
		}
		if err == nil {
			text = s.fileText()
		}
	case offline:
		cfg, err = s.loadInline()
	default:
		return s.readFollower(ctx)
	}
	if err == nil {
		s.annotate(cfg, text)
	}
	return cfg, err
}

// readFollower is Reload for flags and variables, with the plan that a proxy would follow.
func (s *Source) readFollower(ctx context.Context) (*config.Config, error) {
	cfg, err := s.Reload(ctx)
	if err != nil || !cfg.SeeksPlan() || s.kind.Load() == unknown {
		return cfg, err
	}
	sidecar, err := pools.NewSidecar(ctx, pools.Real{}, cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	return sidecar.Adapt(cfg), nil
}

// admin is like loadAdmin.
func (s *Source) admin() (admin *config.Admin, found bool, err error) {
	if !s.hasInline {
		return loadAdmin(s.file.Path)
	}
	section, err := s.inline.LoadAdmin()
	return &section, s.inline.Admin != "" || len(s.inline.Nodes) > 0, err
}
