package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"

	"ringmain/internal/api"
	"ringmain/internal/app"
	"ringmain/internal/config"
)

// proxy is Ringmain within this process. Any goroutine may call its methods.
type proxy struct {
	address, admin string // host:port
	app            *app.App
	http           *http.Client
	stop           context.CancelFunc
	ended          chan error // gets the result of App.Run
}

// startProxy returns when clients can connect. text returns the configuration, for any goroutine.
// The caller must call close, unless there is an error.
func startProxy(text func() string) (*proxy, error) {
	p := &proxy{ended: make(chan error, 1)}
	p.http = &http.Client{Transport: &http.Transport{}, Timeout: patience} // the default transport would heed HTTP_PROXY
	load := func() (*config.Config, error) { return parse(text()) }
	cfg, err := load()
	if err != nil {
		return nil, err
	}
	p.app = app.New(cfg, slog.New(slog.DiscardHandler)) // the dashboard has the events
	p.app.ReloadFrom(app.Source{Load: load, Log: func(config.Log) {}})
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

func parse(text string) (*config.Config, error) {
	cfg, err := config.Parse("demo", []byte(text))
	if err == nil {
		cfg.Warnings = nil // of a password in a file, but there is no file
	}
	return cfg, err
}

// pool returns the state of the pool, as the dashboard gets it.
func (p *proxy) pool(ctx context.Context) (api.PoolState, error) {
	var list api.PoolList
	if err := p.get(ctx, "/api/pools", &list); err != nil {
		return api.PoolState{}, err
	}
	if len(list.Pools) != 1 {
		return api.PoolState{}, fmt.Errorf("%s does not list the pool", p.admin)
	}
	return list.Pools[0], nil
}

// get decodes an answer of the API for operators.
func (p *proxy) get(ctx context.Context, path string, result any) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.admin+path, nil)
	if err != nil {
		return err
	}
	response, err := p.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(result); err != nil {
		return fmt.Errorf("%s answers %s: %w", request.URL, response.Status, err)
	}
	return nil
}

// close stops the proxy without waiting for its clients.
func (p *proxy) close() error {
	p.http.CloseIdleConnections()
	p.stop()
	return <-p.ended
}
