package store

import (
	"context"
	"encoding/json"
	"net/http"
)

// etcdJSON implements etcdAPI with the JSON gateway, for an etcd behind a proxy that only speaks HTTP/1.
type etcdJSON struct{ *http.Client }

func (j etcdJSON) call(ctx context.Context, to etcdMember, method string, request, answer any) error {
	body, err := json.Marshal(request)
	if err == nil {
		_, body, err = to.post(ctx, j.Client, "/v3/"+method, http.Header{}, body)
	}
	if err != nil {
		return err
	}
	return json.Unmarshal(body, answer)
}

func (j etcdJSON) logIn(ctx context.Context, to etcdMember, username, password string) (string, error) {
	var answer struct {
		Token string `json:"token"`
	}
	err := j.call(ctx, to, "auth/authenticate", map[string]string{"name": username, "password": password}, &answer)
	return answer.Token, err
}

func (j etcdJSON) load(ctx context.Context, to etcdMember, key []byte) (string, uint64, error) {
	var answer struct {
		Header *struct{} `json:"header"`
		Kvs    []struct {
			Value    []byte `json:"value"`
			Revision uint64 `json:"mod_revision,string"`
		} `json:"kvs"`
	}
	err := j.call(ctx, to, "kv/range", map[string][]byte{"key": key}, &answer)
	if err == nil && answer.Header == nil {
		err = errNotEtcd
	}
	if err != nil || len(answer.Kvs) == 0 {
		return "", 0, err
	}
	return string(answer.Kvs[0].Value), answer.Kvs[0].Revision, nil
}

// etcdSwap is a transaction. It replaces the value of a key if the key still has the given mod_revision.
type etcdSwap struct {
	Compare [1]struct {
		Key      []byte `json:"key"`
		Target   string `json:"target"`
		Result   string `json:"result"`
		Revision uint64 `json:"mod_revision,string"`
	} `json:"compare"`
	Success [1]struct {
		Put struct {
			Key   []byte `json:"key"`
			Value []byte `json:"value"`
		} `json:"request_put"`
	} `json:"success"`
}

func (j etcdJSON) swap(ctx context.Context, to etcdMember, key []byte, revision uint64, text string) (uint64, bool, error) {
	var request etcdSwap
	c, put := &request.Compare[0], &request.Success[0].Put
	c.Key, c.Target, c.Result, c.Revision = key, "MOD", "EQUAL", revision
	put.Key, put.Value = key, []byte(text)
	var answer struct {
		Header struct {
			Revision uint64 `json:"revision,string"`
		} `json:"header"`
		Succeeded bool `json:"succeeded"`
	}
	if err := j.call(ctx, to, "kv/txn", request, &answer); err != nil {
		return 0, false, err
	}
	return answer.Header.Revision, answer.Succeeded, nil
}
