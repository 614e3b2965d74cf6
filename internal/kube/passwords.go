package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"ringmain/internal/redisconn"
	"ringmain/internal/servererr"
)

// This file changes the password of running servers. A rotation reads the Secret from the API server, and so has a new password
// within a second. The kubelets take a minute or two to update the files of running proxies, but a Pod that starts gets it at once.
// So for a while, all servers accept both.

const (
	// passwordKey is the key of the servers' password in Scaler.Secret, and recordKey that of a record in Scaler.RecordSecret.
	passwordKey, recordKey = "redis-password", "passwords"
	// defaultUser may change the passwords of all users.
	defaultUser = "default"
	// overlap is how long servers accept a former password.
	overlap = 5 * time.Minute
	// repeatAfter is the pause before the servers get the passwords again. One that restarts only knows the new one.
	repeatAfter = 5 * time.Second
	// maxFormer limits the former passwords of a record.
	maxFormer = 8
)

// record says which passwords the servers may have. It is stored before any server changes, so a new process can log in everywhere.
type record struct {
	Current string    `json:"current"`
	Former  []string  `json:"former,omitempty"` // the newest first
	Changed time.Time `json:"changed,omitzero"`
}

// account is a user of some servers, whose password is in a Secret.
type account struct {
	api  *Namespace
	log  *slog.Logger
	user string
	// These name the Secrets and their keys with the password, and with its record.
	secret, key, recordSecret, recordKey string
	// pods lists the servers' Pods.
	pods func(context.Context) ([]string, error)
	// connect returns a new client that logs in as defaultUser. Any goroutine may call it.
	connect func(pod, password string) (redisconn.Client, error)
}

// rotation gives the servers the password of an account.
type rotation struct {
	account
	// admin is the rotation of defaultUser, or nil if this is the one. Both must run on the same goroutine.
	admin  *rotation
	result status
	record record    // as stored; empty until it has been read
	next   time.Time // when to visit the servers again
	// unreadable is when the Secret last could not be read. The kubelets may have failed too, so the overlap begins anew.
	unreadable time.Time
}

// newRotation assumes that the Secret was unreadable until now, because a process does not know what happened before its start.
func newRotation(a account, now time.Time) *rotation { return &rotation{account: a, unreadable: now} }

// rotate runs the rotations until ctx ends.
func rotate(ctx context.Context, all ...*rotation) {
	for {
		for _, r := range all {
			if err := r.step(ctx, time.Now()); ctx.Err() == nil && r.result.set(err) && err != nil {
				r.log.Warn("the servers may not have the password in the Secret", "cause", err.Error())
			}
		}
		if !pause(ctx, interval) {
			return
		}
	}
}

// step brings the record up to date with the Secret, and the servers with the record.
func (r *rotation) step(ctx context.Context, now time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	wanted, err := r.password(ctx)
	if err != nil {
		r.unreadable = now
		return err
	}
	if r.record.Current == "" {
		if err := r.load(ctx); err != nil {
			return err
		}
	}
	if r.record.Current != wanted {
		former := slices.DeleteFunc(append([]string{r.record.Current}, r.record.Former...), func(p string) bool { return p == "" || p == wanted })
		if err := r.store(ctx, record{Current: wanted, Former: former[:min(len(former), maxFormer)], Changed: now}); err != nil {
			return err
		}
		if r.next = now; len(former) > 0 {
			r.log.Info("the Secret has a new password for the servers", "overlap", overlap)
		}
	}
	if len(r.record.Former) == 0 {
		return nil
	}
	if now.Before(r.next) {
		return r.result.Ready()
	}
	r.next = now.Add(repeatAfter)
	isOver := now.Sub(r.record.Changed) >= overlap && now.Sub(r.unreadable) >= overlap
	if err := r.visitServers(ctx, isOver); err != nil || !isOver {
		return err
	}
	r.log.Info("the servers only accept the new password")
	return r.store(ctx, record{Current: wanted})
}

// secret has the data of a Secret. Package json decodes the base64.
type secret struct{ Data map[string][]byte }

// password returns the servers' password in the Secret. Like Ringmain, it ignores line breaks at the end.
func (a account) password(ctx context.Context) (string, error) {
	var found secret
	if err := a.api.exchange(ctx, http.MethodGet, core, "secrets/"+url.PathEscape(a.secret), nil, &found); err != nil {
		return "", err
	}
	password := strings.TrimRight(string(found.Data[a.key]), "\r\n")
	if password == "" {
		return "", fmt.Errorf("the Secret %s has no %s: put it back", a.secret, a.key)
	}
	return password, nil
}

func (r *rotation) load(ctx context.Context) error {
	var found secret
	if err := r.api.exchange(ctx, http.MethodGet, core, "secrets/"+url.PathEscape(r.recordSecret), nil, &found); err != nil {
		return err
	}
	if text := found.Data[r.recordKey]; len(text) > 0 && json.Unmarshal(text, &r.record) != nil {
		r.record = record{}
		return fmt.Errorf("the key %s of the Secret %s is damaged: delete that key", r.recordKey, r.recordSecret)
	}
	return nil
}

func (r *rotation) store(ctx context.Context, next record) error {
	text, err := json.Marshal(next)
	if err != nil {
		return err
	}
	patch := object{"data": object{r.recordKey: text}}
	if err := r.api.exchange(ctx, http.MethodPatch, core, "secrets/"+url.PathEscape(r.recordSecret), patch, &struct{}{}); err != nil {
		return err
	}
	r.record = next
	return nil
}

// visitServers gives all servers the current password. It removes the former ones if isOver is set, and otherwise adds them.
func (r *rotation) visitServers(ctx context.Context, isOver bool) error {
	command := []any{"ACL", "SETUSER", r.user, ">" + r.record.Current}
	for _, former := range r.record.Former {
		if command = append(command, ">"+former); isOver { // a server refuses to remove a password that it lacks
			command = append(command, "<"+former)
		}
	}
	pods, err := r.pods(ctx)
	if err != nil {
		return err
	}
	errs := make([]error, len(pods))
	var visits sync.WaitGroup
	for i, pod := range pods {
		visits.Go(func() { errs[i] = r.sendWithAnyPassword(ctx, pod, command) })
	}
	visits.Wait()
	return errors.Join(errs...)
}

// sendWithAnyPassword sends a command to the server in a Pod. Its error has no password.
func (r *rotation) sendWithAnyPassword(ctx context.Context, pod string, command []any) error {
	logins := cmp.Or(r.admin, r).record
	for _, password := range append([]string{logins.Current}, logins.Former...) {
		client, err := r.connect(pod, password)
		if err != nil {
			return err
		}
		err = client.Do(ctx, command...).Err()
		_ = client.Close()
		switch _, isReply := errors.AsType[redis.Error](err); {
		case err == nil:
			return nil
		case servererr.IsLoginFailure(err):
		case isReply: // it may quote the command
			return fmt.Errorf("the server in Pod %s refuses ACL SETUSER: permit that, or restart the Pod", pod)
		default:
			return fmt.Errorf("the server in Pod %s does not answer: %w", pod, err)
		}
	}
	return fmt.Errorf("the server in Pod %s has none of the known passwords: restart the Pod", pod)
}
