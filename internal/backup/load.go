package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"ringmain/internal/localserver"
)

// readerSettings has a password to fill in. The server can only be read, checks the file thoroughly, and has the most databases that
// Ringmain supports.
const readerSettings = `user default on >%s ~* &* +@all -@write -@admin -@scripting +function|list
sanitize-dump-payload yes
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
}

// load starts a server with a file. The caller must kill it, unless there is an error.
func (l Loader) load(ctx context.Context, in Input, password string) (s *localserver.Server, err error) {
	o := localserver.Options{Password: password, Settings: fmt.Sprintf(readerSettings, password)}
	if runtime.GOOS == "linux" {
		o.Settings += firstToDie
	}
	for _, module := range l.Modules {
		if module, err = filepath.Abs(module); err != nil {
			return nil, err
		}
		if !exists(module) {
			return nil, fmt.Errorf("%s does not exist: give --module the file of a module on this machine", module)
		}
		o.Settings += "loadmodule " + quoteSetting(module) + "\n"
	}
	if o.File, err = filepath.Abs(in.Path); err != nil {
		return nil, err
	}
	var titles []string
	for _, program := range l.Programs {
		titles = append(titles, program.Title)
		if in.needsValkey && !program.IsValkey {
			continue
		}
		s, err = program.Start(ctx, o)
		failed, hasEnded := errors.AsType[*localserver.StartError](err)
		switch {
		case err == nil:
			return s, nil
		case !hasEnded:
			return nil, fmt.Errorf("%s cannot be loaded: %w", in.Path, err)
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

// explainLoad says why a server has ended while it loaded a file.
func explainLoad(in Input, program localserver.Program, failed *localserver.StartError) error {
	switch {
	case logHas(failed, "module data I can't load"):
		return fmt.Errorf("%s has data of a module: name each module of the server that has written it with --module", in.Path)
	case logHas(failed, "Unexpected EOF", "Short read"):
		return fmt.Errorf("%s is truncated or damaged, because it ends too early: %s", in.Path, useAnother)
	case logHas(failed, "RDB CRC error", "Wrong RDB checksum", "RDB ERROR DETECTED", "Internal error in RDB"):
		return fmt.Errorf("%s is damaged, or has a type that %s does not know: %s, or name the server that has written it with --server",
			in.Path, program.Title, useAnother)
	case logHas(failed, "Out Of Memory"), strings.Contains(failed.Exit.Error(), "killed"):
		return fmt.Errorf("%s was not loaded, probably for lack of memory (%v): run the restore on a machine with more", in.Path, failed.Exit)
	}
	return fmt.Errorf("%s cannot be loaded by %s: %w", in.Path, program.Title, failed)
}
