package production

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// put gives all machines a file.
func (s *Setup) put(name string, f file) {
	for _, files := range s.folders {
		files[name] = f
	}
}

// editConfigs calls edit with the ConfigFile of each machine.
func (s *Setup) editConfigs(edit func(host string, d *document)) error {
	for _, host := range s.Hosts {
		f := s.folders[host]
		d := &document{text: f[ConfigFile].text}
		if edit(host, d); d.err != nil {
			return fmt.Errorf("%s of %s: %w", ConfigFile, host, d.err)
		}
		f[ConfigFile] = file{d.text, f[ConfigFile].mode}
	}
	return nil
}

// replaceIn replaces what a pattern matches in a file of each machine. wanted describes the pattern for the error if it matches nothing.
func (s *Setup) replaceIn(name string, pattern *regexp.Regexp, text, wanted string) error {
	for _, host := range s.Hosts {
		if err := s.replaceOn(host, name, pattern, text, wanted); err != nil {
			return err
		}
	}
	return nil
}

// replaceOn is replaceIn for one machine.
func (s *Setup) replaceOn(host, name string, pattern *regexp.Regexp, text, wanted string) error {
	f := s.folders[host]
	if !pattern.MatchString(f[name].text) {
		return fmt.Errorf("%s of %s lacks %s: put that back", name, host, wanted)
	}
	f[name] = file{pattern.ReplaceAllLiteralString(f[name].text, text), f[name].mode}
	return nil
}

// want makes a machine start the instance of a server's unit for a port.
func (f folder) want(unit string, port int) {
	instance := strings.Replace(unit, "@", fmt.Sprint("@", port), 1)
	text := f[ServersFile].text
	if strings.Contains(text, "\nWants="+instance) {
		return
	}
	if text == "" {
		text = "# A drop-in for ringmain.service. It starts this machine's servers, which keep running when Ringmain stops.\n"
	}
	text = strings.TrimRight(text, "\n") + "\n"
	if lastSection := text[max(0, strings.LastIndex(text, "\n[")):]; !strings.HasPrefix(lastSection, "\n[Unit]") {
		text += "[Unit]\n"
	}
	f[ServersFile] = file{text + "Wants=" + instance + "\nAfter=" + instance + "\n", plain}
}

// SetSpread replaces the prefixes of the keys that are spread over the nodes.
func (s *Setup) SetSpread(prefixes []string) error {
	list, err := spreadList(prefixes)
	if err != nil {
		return err
	}
	return s.editConfigs(func(_ string, d *document) { d.set(mainPool+".spread", list) })
}

var maxMemoryLine = regexp.MustCompile(`(?mi)^[ \t]*maxmemory[ \t]+(\S+)[ \t]*$`)

// SetMemory gives each server of the durable pool a size such as 2gb. The buffers for replicas follow, unless the operator has chosen others.
func (s *Setup) SetMemory(size string) error {
	memory, err := mebibytes("--maxmemory", size)
	if err != nil {
		return err
	}
	for _, f := range s.folders {
		settings := f[serverSettings]
		if match := maxMemoryLine.FindStringSubmatch(settings.text); match != nil {
			before, _ := mebibytes("", match[1]) // with another spelling, no line matches
			for i, line := range bufferLines(before) {
				settings.text = strings.Replace(settings.text, "\n"+line+"\n", "\n"+bufferLines(memory)[i]+"\n", 1)
			}
			f[serverSettings] = settings
		}
	}
	return s.setMaxMemory(serverSettings, memory)
}

func (s *Setup) setMaxMemory(name string, mebibytes int) error {
	return s.replaceIn(name, maxMemoryLine, "maxmemory "+strconv.Itoa(mebibytes)+"mb", "a line with maxmemory")
}

// bufferLines returns the settings for the replicas of a server with that much memory.
func bufferLines(mebibytes int) []string {
	return []string{fmt.Sprintf("client-output-buffer-limit replica %dmb 0 0", mebibytes/2), fmt.Sprintf("repl-backlog-size %dmb", mebibytes/16)}
}

// Modernise gives the folders of an earlier release the present install.sh, and units that never give up. It reports whether it has
// replaced a script, whose edits are then lost.
func (s *Setup) Modernise() (replaced bool) {
	for _, f := range s.folders {
		if !strings.Contains(f[installScript].text, "ringmain install") {
			f[installScript], replaced = file{render(installScript), executable}, true
		}
		if unit, exists := f[serverUnit]; exists && !strings.Contains(unit.text, "StartLimit") {
			f[serverUnit] = file{strings.Replace(unit.text, "[Unit]\n", "[Unit]\nStartLimitIntervalSec=0\n", 1), unit.mode}
		}
	}
	return replaced
}
