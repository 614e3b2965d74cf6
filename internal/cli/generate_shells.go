package cli

import (
	"fmt"
	"strings"
)

// commandNames returns "help" and the names of the commands, separated by spaces.
func commandNames(commands []described) string {
	all := []string{"help"}
	for _, c := range commands {
		all = append(all, c.Name)
	}
	return strings.Join(all, " ")
}

// bashCompletions returns the completions for bash. They do not complete paths, because bash does this itself.
func bashCompletions(commands []described) string {
	var b strings.Builder
	fmt.Fprintf(&b, `# Completions of ringmain for bash
_ringmain() {
  local word=${COMP_WORDS[COMP_CWORD]} previous=${COMP_WORDS[COMP_CWORD-1]} command=${COMP_WORDS[1]}
  local flags= values= words=
  if [[ $COMP_CWORD == 1 && $word != -* ]]; then
    COMPREPLY=($(compgen -W "%s" -- "$word"))
    return
  fi
  [[ $command != -* ]] || command=serve
  case $command in
`, commandNames(commands))
	fmt.Fprintf(&b, "    help) words=%q ;;\n", commandNames(commands))
	for _, c := range commands {
		flags, values := []string{"--help"}, []string{}
		for _, f := range c.flags {
			flags = append(flags, "--"+f.name)
			if f.argument != "" && !f.takesFile() {
				values = append(values, "--"+f.name)
			}
		}
		fmt.Fprintf(&b, "    %s) flags=%q values=%q words=%q ;;\n", c.Name,
			strings.Join(flags, " "), strings.Join(values, " "), strings.Join(c.words, " "))
	}
	b.WriteString(`  esac
  COMPREPLY=()
  if [[ $word == -* ]]; then
    COMPREPLY=($(compgen -W "$flags" -- "$word"))
  elif [[ $previous == -* && " $values " == *" $previous "* ]]; then
    compopt +o default 2>/dev/null # the bash of macOS lacks it
  elif [[ $previous != -* ]]; then
    COMPREPLY=($(compgen -W "$words" -- "$word"))
  fi
}
complete -o default -F _ringmain ringmain
`)
	return b.String()
}

// zshQuote escapes text in arguments of _arguments and _describe. These are functions of zsh, and their arguments are in
// single quotes.
var zshQuote = strings.NewReplacer(`\`, `\\`, `[`, `\[`, `]`, `\]`, `:`, `\:`, `'`, `'\''`)

func zshCompletions(commands []described) string {
	var b strings.Builder
	b.WriteString("#compdef ringmain\n\n_ringmain() {\n  local command=$words[2]\n  local -a commands\n  commands=(\n    'help:Explain a command'\n")
	for _, c := range commands {
		fmt.Fprintf(&b, "    '%s:%s'\n", c.Name, zshQuote.Replace(c.Summary))
	}
	b.WriteString(`  )
  if [[ $command == -* ]]; then
    command=serve
  elif (( CURRENT == 2 )); then
    _describe command commands
    return
  else
    shift words
    (( CURRENT-- ))
  fi
  case $command in
    help) _describe command commands ;;
`)
	for _, c := range commands {
		fmt.Fprintf(&b, "    %s)\n      _arguments '--help[explain the command]'", c.Name)
		for _, argument := range zshArguments(c) {
			fmt.Fprintf(&b, " \\\n        '%s'", argument)
		}
		b.WriteString(" ;;\n")
	}
	b.WriteString("  esac\n}\n\n_ringmain \"$@\"\n")
	return b.String()
}

// zshArguments describes a command's flags and arguments for _arguments, a function of zsh.
func zshArguments(c described) []string {
	var list []string
	for _, f := range c.flags {
		value := ""
		if f.argument != "" {
			value = ":" + zshQuote.Replace(f.argument) + ":"
		}
		if f.takesFile() {
			value += "_files"
		}
		list = append(list, fmt.Sprintf("--%s[%s]%s", f.name, zshQuote.Replace(f.text), value))
	}
	if len(c.words) > 0 {
		position := "*" // any, as in `generate config cache`
		if c.files {
			position = "1"
		}
		list = append(list, fmt.Sprintf("%s:argument:(%s)", position, strings.Join(c.words, " ")))
	}
	if c.files {
		list = append(list, "*:file:_files")
	}
	return list
}

var fishQuote = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

func fishCompletions(commands []described) string {
	var b strings.Builder
	b.WriteString("# Completions of ringmain for fish\ncomplete -c ringmain -f\n")
	complete := func(condition, rest, text string) {
		fmt.Fprintf(&b, "complete -c ringmain -n '%s' %s -d '%s'\n", condition, rest, fishQuote.Replace(text))
	}
	complete("__fish_use_subcommand", "-a help", "Explain a command")
	fmt.Fprintf(&b, "complete -c ringmain -n '__fish_seen_subcommand_from help' -a '%s'\n", commandNames(commands))
	for _, c := range commands {
		complete("__fish_use_subcommand", "-a "+c.Name, c.Summary)
		condition := "__fish_seen_subcommand_from " + c.Name
		if c.Name == "serve" { // serve is the default command, so its flags also work without it
			condition += "; or __fish_use_subcommand"
		}
		for _, f := range c.flags {
			rest := "-l " + f.name
			switch {
			case f.takesFile():
				rest += " -r -F"
			case f.argument != "":
				rest += " -x"
			}
			complete(condition, rest, f.text)
		}
		if len(c.words) > 0 {
			fmt.Fprintf(&b, "complete -c ringmain -n '%s' -a '%s'\n", condition, strings.Join(c.words, " "))
		}
		if c.files {
			fmt.Fprintf(&b, "complete -c ringmain -n '%s' -F\n", condition)
		}
	}
	return b.String()
}
