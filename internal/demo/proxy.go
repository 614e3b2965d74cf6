package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"ringmain/internal/admin/api"
	"ringmain/internal/app"
	"ringmain/internal/config"
)

// configuration is the durable set-up on free ports, up to its nodes. Its limits are long, because the machine may be busy. They
// do not delay the failover, since a killed server refuses connections.
const configuration = `
listeners: [{address: "127.0.0.1:0"}]
admin: {address: "127.0.0.1:0"}
loops: 1
topology: {sole_proxy: true}
pools:
  main:
    managed: true
    auth: {password: %q}
    moves: {max_pause: 3s}
    timeouts: {connect: 10s, request: 10s}
    health: {timeout: 10s}
    nodes:
`

// moveLimit is how long the move may take.
const moveLimit = 5 * time.Minute

// node has the addresses with which a node begins.
type node struct{ name, primary, replica string }

// proxy is Ringmain within this process. Any goroutine may call its methods.
type proxy struct {
	address, admin string // host:port
	password       string // of the servers
	app            *app.App
	http           *http.Client
	stop           context.CancelFunc
	ended          chan error // gets the result of App.Run

	mu    sync.Mutex // guards nodes, which the operator's own reloads read, too
	nodes []node
}

// startProxy returns when clients can connect. The caller must call close, unless there is an error.
func startProxy(nodes []node, password string) (*proxy, error) {
	p := &proxy{nodes: nodes, password: password, ended: make(chan error, 1)}
	p.http = &http.Client{Transport: &http.Transport{}, Timeout: patience} // the default transport would heed HTTP_PROXY
	cfg, err := p.config()
	if err != nil {
		return nil, err
	}
	p.app = app.New(cfg, slog.New(slog.DiscardHandler)) // the dashboard has the events
	p.app.ReloadFrom(app.Source{Load: p.config, Log: func(config.Log) {}})
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	go func() { p.ended <- p.app.Run(ctx, ctx) }()
	select {
	case err := <-p.ended:
		stop()
		return nil, fmt.Errorf("the proxy does not start: %w", err)
	case <-p.app.Ready():
	}
	p.address, p.admin = p.app.Addresses()[0], p.app.AdminAddresses()[0]
	return p, nil
}

func (p *proxy) config() (*config.Config, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	text := fmt.Sprintf(configuration, p.password)
	for _, n := range p.nodes {
		text += fmt.Sprintf("      - {name: %s, address: %q, replicas: [%q]}\n", n.name, n.primary, n.replica)
	}
	cfg, err := config.Parse("demo", []byte(text))
	if err == nil {
		cfg.Warnings = nil // of a password in a file, but there is no file
	}
	return cfg, err
}

// add reloads the configuration with another node, and returns when its keys have moved.
func (p *proxy) add(ctx context.Context, n node) error {
	p.mu.Lock()
	p.nodes = append(p.nodes, n)
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, moveLimit)
	defer cancel()
	_, err := p.app.Reload(ctx, false)
	return err
}

// pool returns the state of the pool, as the dashboard gets it.
func (p *proxy) pool(ctx context.Context) (api.PoolState, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.admin+"/api/pools", nil)
	if err != nil {
		return api.PoolState{}, err
	}
	response, err := p.http.Do(request)
	if err != nil {
		return api.PoolState{}, err
	}
	defer response.Body.Close()
	var list api.PoolList
	if err := json.NewDecoder(response.Body).Decode(&list); err != nil || len(list.Pools) != 1 {
		return api.PoolState{}, fmt.Errorf("%s answers %s, without the pool", request.URL, response.Status)
	}
	return list.Pools[0], nil
}

// close stops the proxy without waiting for its clients.
func (p *proxy) close() error {
	p.http.CloseIdleConnections()
	p.stop()
	return <-p.ended
}
