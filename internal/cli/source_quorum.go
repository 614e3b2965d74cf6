package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"ringmain/internal/config"
)

// This file reads the flags and variables for rerouting, keys that are used together, locks and counters.

var (
	// quorumFlags decide what the servers of a quorum store.
	quorumFlags = []string{"quorum", "locks", "counters", "max-ttl", "databases"}
	// sidecarFlags are all flags of this file, and sidecarVariables their variables.
	sidecarFlags     = append([]string{"reroute", "reroute-timeout", "split-transactions", "strict-keys", "allow-del", "default-ttl"}, quorumFlags...)
	sidecarVariables = []string{"RINGMAIN_REROUTE", "RINGMAIN_QUORUM", "RINGMAIN_LOCKS", "RINGMAIN_COUNTERS", "RINGMAIN_MAX_TTL", "RINGMAIN_DATABASES",
		"RINGMAIN_SPLIT_TRANSACTIONS", "RINGMAIN_REROUTE_TIMEOUT", "RINGMAIN_STRICT_KEYS", "RINGMAIN_ALLOW_DEL", "RINGMAIN_DEFAULT_TTL", config.PoolVariable}
)

// sidecarSetting is a flag with a value, and the variable that it overrides.
type sidecarSetting struct {
	flag, variable, usage string
	// add parses a value into in. isVariable says where it is from. The error continues a sentence about the setting.
	add func(in *config.Inline, text string, isVariable bool) error
}

var sidecarSettings = []sidecarSetting{
	{"reroute-timeout", "RINGMAIN_REROUTE_TIMEOUT", "in a cache: the longest `DURATION` that a command waits for the reroute, or 0 to fail instead; by default 10s",
		func(in *config.Inline, text string, _ bool) error {
			limit, err := config.TypedLimit(text)
			in.RerouteTimeout = &limit
			return err
		}},
	{"quorum", "RINGMAIN_QUORUM", "instead of a file: the `URL` of a server for locks and counters, repeated for three or five",
		func(in *config.Inline, text string, isVariable bool) error {
			return addAll(&in.Quorum, config.TypedNodes(text, isVariable), "has no server: give it three URLs")
		}},
	{"locks", "RINGMAIN_LOCKS", "with --quorum: the `PATTERNS` of the keys that are locks, with commas, or none; by default lock:*",
		func(in *config.Inline, text string, _ bool) error {
			return addAll(&in.Locks, config.TypedPatterns(text), "has no pattern: give it one such as lock:*, or none")
		}},
	{"counters", "RINGMAIN_COUNTERS", "with --quorum: the `PATTERNS` of the keys that are counters, or none; by default counter:*",
		func(in *config.Inline, text string, _ bool) error {
			return addAll(&in.Counters, config.TypedPatterns(text), "has no pattern: give it one such as counter:*, or none")
		}},
	{"max-ttl", "RINGMAIN_MAX_TTL", "with --quorum: the longest `DURATION` of a lock; by default 2m",
		func(in *config.Inline, text string, _ bool) (err error) {
			in.MaxTTL, err = config.TypedDuration(text)
			return err
		}},
	{"default-ttl", "RINGMAIN_DEFAULT_TTL", "with --quorum: the `DURATION` of a lock that is taken without a TTL; by default 0, which refuses that",
		func(in *config.Inline, text string, _ bool) (err error) {
			in.DefaultTTL, err = config.TypedLimit(text)
			return err
		}},
	{"databases", "RINGMAIN_DATABASES", "the `NUMBERS` of the databases for --reroute and --quorum; by default 0,1",
		func(in *config.Inline, text string, _ bool) error {
			numbers, err := config.TypedNumbers(text)
			in.Databases = append(in.Databases, numbers...)
			return err
		}},
}

// sidecarSwitches are the flags that need no value, with the variables that they override.
var sidecarSwitches = []struct {
	flag, variable, usage string
	set                   func(in *config.Inline, isOn bool)
}{
	{"reroute", "RINGMAIN_REROUTE", "with --quorum: use the nodes as a cache, which reroutes around a dead one and may delete any of their keys",
		func(in *config.Inline, isOn bool) { in.Reroute = isOn }},
	{"split-transactions", "RINGMAIN_SPLIT_TRANSACTIONS", "instead of a file: accept any MULTI with keys on several servers, atomic only for each; with =false, not even a cache's batches",
		func(in *config.Inline, isOn bool) { in.SplitTransactions = config.SplittingOf(isOn) }},
	{"strict-keys", "RINGMAIN_STRICT_KEYS", "instead of a file: refuse to use keys with different hash tags together, as a Redis Cluster does",
		func(in *config.Inline, isOn bool) { in.StrictKeys = isOn }},
	{"allow-del", "RINGMAIN_ALLOW_DEL", "with --quorum: let DEL release a lock, even that of another client",
		func(in *config.Inline, isOn bool) { in.AllowDel = isOn }},
}

// addAll appends values to a list. If there are none, it returns the complaint.
func addAll(list *[]string, values []string, complaint string) error {
	if len(values) == 0 || slices.Contains(values, "") {
		return errors.New(complaint)
	}
	*list = append(*list, values...)
	return nil
}

// defineSidecarFlags defines sidecarFlags. Their values are parsed later, because package flag would repeat a password in its error.
func (s *Source) defineSidecarFlags(f *Flags) {
	s.sidecarSwitches = map[string]*bool{}
	for _, setting := range sidecarSwitches {
		s.sidecarSwitches[setting.flag] = f.Bool(setting.flag, false, fmt.Sprintf("%s (%s)", setting.usage, setting.variable))
	}
	s.sidecarValues = map[string][]string{}
	for _, setting := range sidecarSettings {
		f.Func(setting.flag, fmt.Sprintf("%s (%s)", setting.usage, setting.variable), func(text string) error {
			s.sidecarValues[setting.flag] = append(s.sidecarValues[setting.flag], text)
			return nil
		})
	}
}

// readSidecarSettings is the part of readVariables about sidecarFlags.
func (s *Source) readSidecarSettings(f *Flags) error {
	s.inline.Pool = config.TypedName(os.Getenv(config.PoolVariable))
	for _, setting := range sidecarSwitches {
		if f.Given(setting.flag) {
			setting.set(&s.inline, *s.sidecarSwitches[setting.flag])
		} else if text := strings.TrimSpace(os.Getenv(setting.variable)); text != "" {
			isOn, err := config.TypedBool(text)
			if err != nil {
				return fmt.Errorf("%s %w", setting.variable, err)
			}
			setting.set(&s.inline, isOn)
		}
	}
	for _, setting := range sidecarSettings {
		for _, text := range s.sidecarValues[setting.flag] {
			if err := setting.add(&s.inline, text, false); err != nil {
				return fmt.Errorf("--%s %w", setting.flag, err)
			}
		}
		text, exists := os.LookupEnv(setting.variable)
		isSet := strings.TrimSpace(text) != "" || exists && setting.flag == "quorum" // an empty quorum must not leave the locks in the pool
		if isSet && !f.Given(setting.flag) {
			if err := setting.add(&s.inline, text, true); err != nil {
				return fmt.Errorf("%s %w", setting.variable, err)
			}
		}
	}
	return nil
}

// readQuorums returns the configuration for a command about quorums, and its name for messages. It connects to nothing, and needs no
// nodes. Variables without a quorum do not hide the file.
func (s *Source) readQuorums(f *Flags) (cfg *config.Config, name string, err error) {
	if in := s.inline; s.hasInline && len(in.Quorum) > 0 {
		in.Reroute = in.Reroute && len(in.Nodes) > 0
		cfg, err = in.Load()
		return cfg, s.String(), err
	}
	if slices.ContainsFunc(sidecarFlags, f.Given) {
		return nil, "", errors.New("missing flag --quorum, or variable RINGMAIN_QUORUM")
	}
	path := s.file.Path
	if !f.Given("config") {
		path = defaultFile()
	}
	cfg, err = config.Load(path)
	switch {
	case errors.Is(err, os.ErrNotExist) && !f.Given("config"):
		err = fmt.Errorf("%w; without a file, give the servers with --quorum or RINGMAIN_QUORUM", err)
	case err == nil && os.Getenv("RINGMAIN_QUORUM") != "" && !strings.Contains(s.fileText(), "RINGMAIN_QUORUM"):
		step := "use --quorum"
		if f.Given("config") { // which excludes --quorum
			step = "unset it, or leave out --config"
		}
		fmt.Fprintf(f.stderr, "warning: RINGMAIN_QUORUM is not used, because the configuration is in %s: %s\n", path, step)
	}
	return cfg, path, err
}
