package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// writer is a Pod with the program in the folder writer. Its name is the prefix of its keys.
type writer struct {
	*namespace
	name string
	// reach has the arguments that lead it to its release.
	reach []string
	// forgotten is the number of its keys that a cache had lost at the last check.
	forgotten int
	// checked has its counts at the end of the last step.
	checked counts
}

// counts is a line of its output.
type counts struct {
	Acknowledged, Failed, Missing, Wrong int
	LastFailure                          string
	Ended                                bool
}

// write starts a writer that uses the Service. flags are further arguments.
func (r *release) write(name string, flags ...string) *writer {
	r.Helper()
	return r.startWriter(name, corev1.PodSpec{}, append(r.login(), flags...))
}

// login returns the arguments that lead a writer to the Service.
func (r *release) login() []string {
	return []string{"-address", r.address(), "-password", r.secret("password")}
}

// writeThroughSidecar starts a writer with a sidecar. flags are further arguments.
func (r *release) writeThroughSidecar(name string, overSocket bool, flags ...string) *writer {
	r.Helper()
	spec, reach := r.sidecar(overSocket)
	return r.startWriter(name, spec, append(reach, flags...))
}

// sidecar returns a snippet from the notes, the first for TCP or the second for a Unix socket, and the arguments that lead a writer to it.
func (r *release) sidecar(overSocket bool) (corev1.PodSpec, []string) {
	r.Helper()
	snippets := regexp.MustCompile(`(?m)(^      .*\n)+`).FindAllString(r.must("", "helm", "get", "notes", r.name)+"\n", -1)
	if len(snippets) != 2 {
		r.Fatalf("the notes have the snippets %q", snippets)
	}
	snippet, reach := snippets[0], []string(nil)
	if overSocket {
		snippet, reach = snippets[1], []string{"-address", "/run/ringmain/redis.sock"}
	}
	var spec corev1.PodSpec
	r.check("the snippet", yaml.UnmarshalStrict([]byte(snippet), &spec))
	return spec, reach
}

// startWriter waits for the first writes, none of which may fail.
func (n *namespace) startWriter(name string, spec corev1.PodSpec, reach []string) *writer {
	n.Helper()
	n.startPod(name, spec, reach)
	w := &writer{namespace: n, name: name, reach: reach}
	if first := w.awaitWrites(); first.Failed > 0 {
		n.Errorf("%s begins with failures: %+v", name, first)
	}
	n.writers = append(n.writers, w)
	return w
}

// startPod adds the application with these arguments to a Pod, and waits until that is ready.
func (n *namespace) startPod(name string, spec corev1.PodSpec, args []string) {
	n.Helper()
	box := corev1.Container{
		Name: "writer", Image: repository + ":" + n.tagOf(writerImage), ImagePullPolicy: corev1.PullIfNotPresent,
		Args: append([]string{"-prefix", name}, args...),
		SecurityContext: &corev1.SecurityContext{
			RunAsNonRoot: new(true), AllowPrivilegeEscalation: new(false), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
	}
	if slices.ContainsFunc(spec.Volumes, func(v corev1.Volume) bool { return v.Name == "ringmain-socket" }) {
		box.VolumeMounts = []corev1.VolumeMount{{Name: "ringmain-socket", MountPath: "/run/ringmain"}}
	}
	spec.Containers, spec.RestartPolicy = []corev1.Container{box}, corev1.RestartPolicyNever
	n.create(corev1.Pod{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec})
	n.kubectl("wait", "--for=condition=Ready", "pod/"+name, "--timeout", patience.String())
}

// lastLine decodes the last line of a writer's output.
func lastLine(output string) (c counts, _ error) {
	output = strings.TrimSpace(output)
	return c, json.Unmarshal([]byte(output[strings.LastIndex(output, "\n")+1:]), &c)
}

func (w *writer) counts() (c counts) {
	w.Helper()
	w.until(w.name+" prints its counts", func() error {
		output, err := w.try("", "kubectl", "logs", w.name, "-c", "writer", "--tail", "1")
		if err == nil {
			c, err = lastLine(output)
		}
		return err
	})
	return c
}

// awaitWrites returns the counts once the writer has used several further connections.
func (w *writer) awaitWrites() (c counts) {
	w.Helper()
	enough := w.counts().Acknowledged + 60
	w.until(w.name+" is served", func() error {
		if c = w.counts(); c.Acknowledged < enough {
			return fmt.Errorf("it has %+v", c)
		}
		return nil
	})
	return c
}

// read reads the first keys with a prefix from within this writer's Pod. reach has the arguments that lead to a release.
func (w *writer) read(prefix string, keys int, reach []string) counts {
	w.Helper()
	args := append([]string{"exec", w.name, "-c", "writer", "--", "/writer", "-prefix", prefix, "-check", fmt.Sprint(keys)}, reach...)
	c, err := lastLine(w.kubectl(args...))
	w.check("the check of "+prefix, err)
	return c
}

// stop deletes the Pod, and returns the last counts. Nothing may have failed since the last step, nor after SIGTERM.
func (w *writer) stop() counts {
	w.Helper()
	w.writers = slices.DeleteFunc(w.writers, func(other *writer) bool { return other == w })
	before := w.counts()
	w.kubectl("delete", "pod", w.name, "--wait=false")
	last, err := lastLine(w.kubectl("logs", w.name, "-c", "writer", "--follow", "--tail", "1"))
	if err != nil || !last.Ended || last.Failed > w.checked.Failed || last.Wrong > 0 || last.Acknowledged <= before.Acknowledged {
		w.Errorf("%s had %+v, and ends with %+v (%v)", w.name, w.checked, last, err)
	}
	return last
}

// harm is what an event may do to the writers. None may ever give them a wrong value.
type harm int

const (
	none harm = 0
	// failures lets commands fail, and misses lets keys vanish.
	failures harm = 1 << iota
	misses
)

// step runs an event, and then checks each writer since the last step, with all its acknowledged keys.
func (n *namespace) step(what string, allowed harm, event func()) {
	n.Helper()
	began := time.Now()
	event()
	took, keys, failed := time.Since(began).Round(time.Second), 0, 0
	for _, w := range n.writers {
		was, now := w.checked, w.awaitWrites()
		all := w.read(w.name, now.Acknowledged, w.reach)
		keys, failed = keys+now.Acknowledged, failed+now.Failed-was.Failed
		var err error
		switch {
		case now.Wrong+all.Wrong > 0:
			err = errors.New("it has read a wrong value")
		case all.Failed > 0:
			err = errors.New("its keys cannot be read")
		case allowed&misses == 0 && (all.Missing > w.forgotten || w.forgotten == 0 && now.Missing > was.Missing):
			err = errors.New("an acknowledged write is lost")
		case allowed&failures == 0 && now.Failed > was.Failed:
			err = errors.New("commands have failed")
		}
		if w.forgotten, w.checked = all.Missing, now; err != nil {
			n.Errorf("%s: %s: %v. Before: %+v, after: %+v, all keys: %+v", what, w.name, err, was, now, all)
		}
	}
	n.Logf("%s: %v, %d failed commands, %d keys checked", what, took, failed, keys)
}
