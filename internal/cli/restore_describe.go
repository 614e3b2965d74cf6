package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"al.essio.dev/pkg/shellescape"

	"ringmain/internal/admin/progress"
	"ringmain/internal/backup"
	"ringmain/internal/cli/production"
	"ringmain/internal/config"
	"ringmain/internal/wording"
)

// settingsToSave returns what the backup of a pool records for describeOrigin.
func settingsToSave(cfg *config.Config, pool string) *backup.Settings {
	s := &backup.Settings{
		Databases:  cfg.Databases,
		TLS:        slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool { return l.Secure.On }),
		OtherPools: slices.DeleteFunc(slices.Sorted(maps.Keys(cfg.Pools)), func(name string) bool { return name == pool }),
	}
	for _, p := range cfg.Patterns() {
		switch {
		case p.Quorum == "":
		case p.Kind == "lock":
			s.Locks = append(s.Locks, backup.Lock{Keys: p.Keys, MaxTTL: cfg.Locks[p.Index].MaxTTL.String()})
		default:
			s.Counters = append(s.Counters, p.Keys)
		}
	}
	for _, u := range cfg.Users {
		if u.Pool == "" || u.Pool == pool {
			s.Accounts = append(s.Accounts, backup.Account{Name: u.Name, Access: u.Access, KeyPrefix: u.KeyPrefix, AllowCommands: u.AllowCommands})
		}
	}
	return s
}

// describeBackupAt runs `ringmain restore --describe`.
func describeBackupAt(ctx context.Context, flags *Flags, path string) (err error) {
	var finder backup.Finder
	defer finder.Close()
	var origin *backup.Origin
	flags.waitFor(ctx, "the files", func(ctx context.Context) {
		finder = backup.Finder{Stdin: os.Stdin, Report: func(text string) { progress.Set(ctx, text) }}
		origin, err = finder.FindOrigin(ctx, path)
	})
	if err != nil {
		return orInterrupted(ctx, err)
	}
	_, err = io.WriteString(flags.stdout, describeOrigin(origin))
	return err
}

// describeOrigin says what the pool of a backup was like, and how to generate one like it.
func describeOrigin(o *backup.Origin) string {
	var b strings.Builder
	say := func(format string, args ...any) { b.WriteString(printable(fmt.Sprintf(format, args...)) + "\n") }
	say("Pool %s was saved at %s UTC by Ringmain %s, with %s.", o.Pool, o.Began.UTC().Format(time.DateTime), o.Ringmain, wording.Count(len(o.Files), "node"))
	for _, f := range o.Files {
		say("  %s: %s on %s, %s", f.Node, countKeys(f.Keys), f.Address, f.Server)
	}
	if l := o.Layout; l != nil {
		say("It had spread: %v, distribution: %s, hash: %s, hash_tag: %q.", config.Prefixes(l.Spread.Prefixes()), l.Distribution, l.Hash, l.HashTag)
	}
	command, edits := commandForOrigin(o)
	b.WriteString("\nTo build it again, run this with the names of your machines, and install that version of the server or a later one:\n\n")
	say("  %s", command)
	b.WriteString("\n")
	for _, edit := range edits {
		say("In each config.yaml, %s.", edit)
	}
	if o.Layout == nil {
		say("The files do not tell which keys were spread: name the prefixes of independent keys with --spread.")
	}
	if s := o.Settings; s == nil {
		say("This backup does not record TLS, accounts, locks and counters: add those that your applications need.")
	} else if len(s.OtherPools) > 0 {
		say("The backup lacks the other pools: %s. For a cache, add --cache SIZE.", strings.Join(s.OtherPools, ", "))
	}
	for _, q := range o.Quorums {
		say("Also restore quorum %s, with --only-counters. Otherwise, its counters and fencing numbers begin at 0 again.", q.Name)
	}
	for _, q := range o.QuorumsMissed {
		say("The backup lacks the counters of quorum %s: restore them from an earlier one.", q.Name)
	}
	say("A backup has no passwords, certificates or further settings. Repeat your other edits, such as databases and notify-keyspace-events in server.conf.")
	say(`"Start again from a backup" in docs/machines.md has all steps.`)
	return b.String()
}

// commandForOrigin returns the command that generates a pool like a backup's, and clauses for the settings that no flag can give it.
func commandForOrigin(o *backup.Origin) (command string, edits []string) {
	command = "ringmain generate production"
	for i := range max(3, len(o.Files)) {
		command += fmt.Sprint(" db", i+1)
	}
	addList := func(name string, list []string) {
		if word, ok := listInShell(list); ok {
			command += " --" + name + " " + word
		} else if len(list) > 0 {
			edits = append(edits, fmt.Sprintf("add %v to %s", config.Prefixes(list), name))
		}
	}
	if l := o.Layout; l != nil {
		if addList("spread", l.Spread.Prefixes()); l.Spread == "" {
			edits = append(edits, "delete the line with spread, so that all keys are spread")
		}
		if l.HashTag != config.DefaultPool().HashTag {
			edits = append(edits, fmt.Sprintf("give the pool hash_tag: %q", l.HashTag))
		}
	}
	command += " --maxmemory " + production.MemoryFlag(o.Memory)
	if slices.ContainsFunc(o.Files, func(f backup.File) bool { return strings.HasPrefix(f.Server, "valkey") }) {
		command += " --server valkey-server"
	}
	s := o.Settings
	if s == nil {
		return command, edits
	}
	if s.TLS {
		command += " --tls"
	}
	var locks, limits []string
	for _, l := range s.Locks {
		locks = append(locks, l.Keys)
		if l.MaxTTL != production.MaxTTL {
			limits = append(limits, fmt.Sprintf("give the locks %q max_ttl: %s", l.Keys, l.MaxTTL))
		}
	}
	addList("locks", locks)
	edits = append(edits, limits...)
	addList("counters", s.Counters)
	if slices.ContainsFunc(s.Databases, func(database int) bool { return database > 1 }) {
		edits = append(edits, "set databases: "+strings.ReplaceAll(fmt.Sprint(s.Databases), " ", ", "))
	}
	for _, a := range s.Accounts {
		if edit := editForAccount(a); edit != "" {
			edits = append(edits, edit)
		}
	}
	return command, edits
}

// editForAccount returns the clause for an account, or "" if a generated set-up has it as it is.
func editForAccount(a backup.Account) string {
	further := ""
	if a.KeyPrefix != "" {
		further += fmt.Sprintf(", key_prefix: %q", a.KeyPrefix)
	}
	if len(a.AllowCommands) > 0 {
		further += ", allow_commands: [" + strings.Join(a.AllowCommands, ", ") + "]"
	}
	isGenerated := a.Name == "default" && a.Access == "write" || a.Name == "admin" && a.Access == "admin"
	if isGenerated && further == "" {
		return ""
	}
	return fmt.Sprintf("give users the account {name: %q, access: %s%s}, with a password_file", a.Name, a.Access, further)
}

// listElement matches the prefixes and patterns that a flag with commas takes as they are. Brackets at either end could wrap the list.
var listElement = regexp.MustCompile(`^[\w:.*/{]((\[[\w:-]+\])?[\w:.*?/{}@#|=+-])*$`)

// listInShell returns the value of such a flag as a word in a shell. ok is false if the list is empty, or only fits into a file.
func listInShell(list []string) (word string, ok bool) {
	return shellescape.Quote(strings.Join(list, ",")), len(list) > 0 && !slices.ContainsFunc(list, func(text string) bool { return !listElement.MatchString(text) })
}
