package zookeeper

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
)

// register implements store.Register. It keeps its text in a node of ZooKeeper's tree. This node has one child, the mark.
// The mark has no content, and its name is a random number. If somebody deletes the node and Ringmain creates it again,
// the versions of the node begin anew, but the node gets a different mark. A revision consists of the mark and the
// version, so no revision is used twice.
type register struct {
	*Store
	path string
}

// revisionOf combines the mark and the version into a revision. It adds 1 to the version, because revision 0 means that
// there is no text.
func revisionOf(mark uint32, version int32) uint64 {
	return uint64(mark)<<32 | uint64(uint32(version)+1)
}

// markPath returns the path of the mark that is part of a revision.
func (r *register) markPath(revision uint64) string {
	return fmt.Sprintf("%s/%08x", r.path, revision>>32)
}

// Load implements store.Register.
//
// ZooKeeper may answer reads with old values. A `sync` before the read does not prevent this, because `sync` does not ask
// a majority of the servers. So Load first sends a transaction that changes nothing. Each transaction needs a majority,
// and ZooKeeper executes the requests of a session in order. So the read after the transaction returns everything that
// was written before the transaction began.
func (r *register) Load(ctx context.Context) (string, uint64, error) {
	var text string
	var revision uint64
	err := r.withConn(ctx, false, func(ctx context.Context, c *conn) error {
		text, revision = "", 0
		answers, err := c.ask(ctx, transaction(check("/", anyVersion)), children(r.path), get(r.path))
		if err != nil {
			return err
		}
		for i, a := range answers {
			if a.outcome == noNode && i > 0 { // there is no text yet
				return nil
			} else if a.outcome != done {
				return refusal{r.path, a.outcome}
			}
		}
		list, node := &answers[1], &answers[2]
		marks, content := list.texts(), node.text()
		createdAtList, _ := list.state()
		created, version := node.state()
		switch {
		case list.failed || node.failed:
			return errAnswer
		case len(marks) == 0 || createdAtList != created: // the node was deleted between the two requests, or has lost its mark
			return nil
		}
		mark, err := strconv.ParseUint(marks[0], 16, 32)
		if err != nil || len(marks) > 1 {
			return fmt.Errorf("%s has children that Ringmain has not created, such as %.100q: delete the node with its children", r.path, marks[len(marks)-1])
		}
		text, revision = content, revisionOf(uint32(mark), version)
		return nil
	})
	if err != nil {
		return "", 0, err
	}
	return text, revision, nil
}

// Swap implements store.Register.
func (r *register) Swap(ctx context.Context, revision uint64, text string) (uint64, bool, error) {
	var next uint64
	var swapped bool
	err := r.withConn(ctx, true, func(ctx context.Context, c *conn) error {
		var o outcome
		var err error
		if revision == 0 {
			next = revisionOf(rand.Uint32(), 0)
			o, err = r.create(ctx, c, r.markPath(next), text)
		} else {
			next = revision + 1
			o, err = c.transact(ctx, check(r.markPath(revision), anyVersion), set(r.path, text, int32(uint32(revision))-1)) // the version, see revisionOf
		}
		if err != nil {
			return err
		}
		switch o {
		case done:
			swapped = true
		case noNode, badVersion, nodeExists, notEmpty:
		default:
			return refusal{r.path, o}
		}
		return nil
	})
	if err != nil || !swapped {
		return 0, false, err
	}
	return next, true, nil
}

// create creates the node with its mark. If the nodes above it do not exist, it creates them first.
func (r *register) create(ctx context.Context, c *conn, mark, text string) (outcome, error) {
	nodes := []operation{create(r.path, text, r.acl), create(mark, "", r.acl)}
	o, err := c.transact(ctx, nodes...)
	if err == nil && o == noNode {
		var above []operation
		for i, b := range r.path {
			if b == '/' && i > 0 {
				above = append(above, create(r.path[:i], "", r.acl))
			}
		}
		if _, err = c.ask(ctx, above...); err != nil { // it is no error if some of these nodes already exist
			return 0, err
		}
		o, err = c.transact(ctx, nodes...)
	}
	if err == nil && o == nodeExists {
		// The mark is the node's only child. If somebody has deleted the mark, this transaction replaces the node. If the
		// node still has its mark, the transaction changes nothing, because ZooKeeper does not delete a node with children.
		o, err = c.transact(ctx, append([]operation{remove(r.path)}, nodes...)...)
	}
	return o, err
}
