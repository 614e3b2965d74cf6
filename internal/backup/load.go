package backup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"ringmain/health"
	"ringmain/internal/localserver"
	"ringmain/internal/move"
)

// readerSettings has a password to fill in. The server can only be read, and keeps no histograms, which would count as its keys' memory.
const readerSettings = `user default on >%s ~* &* +@all -@write -@admin -@scripting +function|list
latency-tracking no
`

// loaderSettings makes a server check its files thoroughly, and have the most databases that Ringmain supports.
const loaderSettings = `sanitize-dump-payload yes
crash-log-enabled no
databases 4096
`

// firstToDie makes Linux kill this server rather than one that serves clients, if the machine runs out of memory.
const firstToDie = "oom-score-adj absolute\noom-score-adj-values 1000 1000 1000\n"

// Loader starts the local servers that read files.
type Loader struct {
	// Programs has at least one. A file that is too new for one goes to the next.
	Programs []localserver.Program
	// Modules has the paths of the modules that the servers load.
	Modules []string

	// encodings is those of the pool, so that the keys take the same memory as there.
	encodings move.Encodings
}

func readerOptions(password string) localserver.Options {
	return localserver.Options{Password: password, Settings: fmt.Sprintf(readerSettings, password)}
}

// withEncodings adds those that a program knows.
func (l Loader) withEncodings(o localserver.Options, program localserver.Program) localserver.Options {
	packsSets := !strings.HasPrefix(program.Title, "Redis 7.0.")
	for name, value := range l.encodings {
		if name == move.SharedIntegers {
			o.Settings += "maxmemory-policy volatile-lru\nmaxmemory 1000000gb\n" // never reached
		} else if packsSets || !strings.HasPrefix(name, "set-max-listpack-") {
			o.Settings += fmt.Sprintln(name, value)
		}
	}
	return o
}

// load starts a server with a file. The caller must kill it, unless there is an error.
func (l Loader) load(ctx context.Context, in Input, password string) (s *localserver.Server, err error) {
	o := readerOptions(password)
	ownPassword := rand.Text()
	o.Settings += fmt.Sprintf("user %s on >%s ~* +@all -@write\n", inspector, ownPassword)
	if o.File, err = localserver.Absolute(in.location()); err != nil {
		return nil, err
	}
	if s, err = l.start(ctx, in, o); err != nil || in.notes == nil {
		return s, err
	}
	in.notes.inspection.Do(func() { err = in.inspect(ctx, s, ownPassword) })
	if err != nil {
		s.Kill()
		return nil, fmt.Errorf("the server that has loaded %s cannot be asked: %w", in.Path, err)
	}
	return s, nil
}

// connectLocal is connect for a local server.
func connectLocal(ctx context.Context, s *localserver.Server, username, password string) (*primary, error) {
	return connect(ctx, health.Target{Network: "tcp", Address: s.Address, Username: username, Password: func() string { return password }})
}

// start adds the modules and the common settings, and starts the first program for which an input is not too new.
func (l Loader) start(ctx context.Context, in Input, o localserver.Options) (s *localserver.Server, err error) {
	o.Settings += loaderSettings
	if runtime.GOOS == "linux" {
		o.Settings += firstToDie
	}
	for _, module := range l.Modules {
		if module, err = localserver.Absolute(module); err != nil {
			return nil, err
		}
		if !exists(module) {
			return nil, fmt.Errorf("%s does not exist: give --module the file of a module on this machine", module)
		}
		o.Settings += "loadmodule " + quoteSetting(module) + "\n"
	}
	var titles []string
	for i, program := range l.Programs {
		titles = append(titles, program.Title)
		if in.needsValkey && !program.IsValkey {
			continue
		}
		s, err = program.Start(ctx, l.withEncodings(o, program))
		failed, hasEnded := errors.AsType[*localserver.StartError](err)
		switch {
		case err == nil:
			return s, nil
		case !hasEnded:
			return nil, fmt.Errorf("%s cannot be loaded: %w", in.Path, err)
		case unknownCommand.MatchString(failed.Log) && i < len(l.Programs)-1:
		case !logHas(failed, "Can't handle RDB format version", "Wrong signature"):
			return nil, explainLoad(in, program, failed)
		}
	}
	writer := "the server that has written it"
	if in.needsValkey {
		writer = "the version of Valkey that has written it"
	}
	if in.entry != nil {
		writer = fmt.Sprintf("%.40s, which has written it", in.entry.Server)
	}
	return nil, fmt.Errorf("%s is too new for %s on this machine: install %s, and name it with --server if it is not in PATH",
		in.Path, strings.Join(titles, " and "), writer)
}

// quoteSetting returns any text as one word of redis.conf.
func quoteSetting(text string) string {
	var b strings.Builder
	for _, c := range []byte(text) {
		if c < ' ' || c == '"' || c == '\\' {
			fmt.Fprintf(&b, `\x%02x`, c)
		} else {
			b.WriteByte(c)
		}
	}
	return `"` + b.String() + `"`
}

func logHas(failed *localserver.StartError, texts ...string) bool {
	for _, text := range texts {
		if strings.Contains(failed.Log, text) {
			return true
		}
	}
	return false
}

// These match a server's log, and capture a name.
var (
	unknownCommand = regexp.MustCompile(`(?:# Unknown|append only file \S+ error: unknown) (?:sub)?command '([^']*)'`) // not a module's call
	earlyEnd       = regexp.MustCompile(`Unexpected end of file reading the append only file ([^.\s]*)`)
	unknownType    = regexp.MustCompile(`no matching module (?:type )?'([^']*)'`)
)

// explainLoad says why a server has ended while it loaded a file.
func explainLoad(in Input, program localserver.Program, failed *localserver.StartError) error {
	command, moduleType := unknownCommand.FindStringSubmatch(failed.Log), unknownType.FindStringSubmatch(failed.Log)
	switch {
	case moduleType != nil:
		return fmt.Errorf("%s has data of a module, of the type %.20q: name each module of the server that has written it with --module", in.Path, moduleType[1])
	case command != nil && slices.Contains(strings.Fields(unloggedCommands+" sync"), strings.ToLower(command[1])):
		return fmt.Errorf("%s has the command %q, which no server logs, so somebody has changed it: %s", in.Path, command[1], useAnother)
	case command != nil:
		return fmt.Errorf("%s has the command %.40q, which %s does not know: name the server that has written it with --server, and its modules with --module",
			in.Path, command[1], program.Title)
	case earlyEnd.MatchString(failed.Log):
		return fmt.Errorf("%s %w: %s", in.Path, shortPart(earlyEnd.FindStringSubmatch(failed.Log)[1]), useAnother)
	case logHas(failed, "Bad file format reading the append only file"):
		return fmt.Errorf("%s is damaged: %s, or run redis-check-aof --fix on a copy, which cuts off all that follows the damage", in.Path, useAnother)
	case logHas(failed, "Unexpected EOF", "Short read"):
		return fmt.Errorf("%s is truncated or damaged, because it ends too early: %s", in.Path, useAnother)
	case logHas(failed, "RDB CRC error", "Wrong RDB checksum", "RDB ERROR DETECTED", "Internal error in RDB"):
		return fmt.Errorf("%s is damaged, or has a value that %s cannot read: %s, or name the server that has written it with --server",
			in.Path, program.Title, useAnother)
	case logHas(failed, "Out Of Memory"), strings.Contains(failed.Exit.Error(), "killed"):
		return fmt.Errorf("%s was not loaded, probably for lack of memory (%v): run the restore on a machine with more", in.Path, failed.Exit)
	}
	return fmt.Errorf("%s cannot be loaded by %s: %w", in.Path, program.Title, failed)
}
