package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"ringmain/internal/config"
)

// This file reads the flags and variables for rerouting, transactions, locks and counters.

var (
	// quorumFlags decide what the servers of a quorum store.
	quorumFlags = []string{"quorum", "locks", "counters", "max-ttl", "databases"}
	// sidecarFlags are all flags of this file, and sidecarVariables their variables.
	sidecarFlags     = append([]string{"reroute", "reroute-timeout", "split-transactions"}, quorumFlags...)
	sidecarVariables = []string{"RINGMAIN_REROUTE", "RINGMAIN_QUORUM", "RINGMAIN_LOCKS", "RINGMAIN_COUNTERS", "RINGMAIN_MAX_TTL", "RINGMAIN_DATABASES",
		"RINGMAIN_SPLIT_TRANSACTIONS", "RINGMAIN_REROUTE_TIMEOUT"}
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
	{"databases", "RINGMAIN_DATABASES", "the `NUMBERS` of the databases for --reroute and --quorum; by default 0,1",
		func(in *config.Inline, text string, _ bool) error {
			numbers, err := config.TypedNumbers(text)
			in.Databases = append(in.Databases, numbers...)
			return err
		}},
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
	f.BoolVar(&s.inline.Reroute, "reroute", false,
		"with --quorum: use the nodes as a cache, which reroutes around a dead one and may delete any of their keys (RINGMAIN_REROUTE)")
	f.BoolVar(&s.inline.SplitTransactions, "split-transactions", false,
		"instead of a file: accept a MULTI with keys on several servers, atomic only for each (RINGMAIN_SPLIT_TRANSACTIONS)")
	s.sidecarValues = map[string][]string{}
	for _, setting := range sidecarSettings {
		f.Func(setting.flag, fmt.Sprintf("%s (%s)", setting.usage, setting.variable), func(text string) error {
			s.sidecarValues[setting.flag] = append(s.sidecarValues[setting.flag], text)
			return nil
		})
	}
}

// readSwitch sets value from a variable, unless that is empty or its flag is given.
func readSwitch(f *Flags, flag, variable string, value *bool) (err error) {
	if text := strings.TrimSpace(os.Getenv(variable)); text != "" && !f.Given(flag) {
		if *value, err = config.TypedBool(text); err != nil {
			return fmt.Errorf("%s %w", variable, err)
		}
	}
	return nil
}

// readSidecarSettings is the part of readVariables about sidecarFlags.
func (s *Source) readSidecarSettings(f *Flags) error {
	if err := readSwitch(f, "reroute", "RINGMAIN_REROUTE", &s.inline.Reroute); err != nil {
		return err
	}
	if err := readSwitch(f, "split-transactions", "RINGMAIN_SPLIT_TRANSACTIONS", &s.inline.SplitTransactions); err != nil {
		return err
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
