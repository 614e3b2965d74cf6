package app

import (
	"context"
	"time"

	"ringmain/internal/config"
	"ringmain/internal/credentials"
	"ringmain/internal/pools"
)

const (
	etcdLogin, zooKeeperLogin = "topology.etcd.auth", "topology.zookeeper.auth"
	// storeTrial limits the trial of one password on one member of a store.
	storeTrial = 5 * time.Second
	// etcdPause is the time between two searches while etcd needs an earlier password. Each login costs etcd a slow hash.
	etcdPause = 10 * time.Second
)

// storeLoginTrials is like quorums.LoginTrials, for the members of etcd or ZooKeeper.
func storeLoginTrials(cfg *config.Config, loginOf func(string, config.Secret) *credentials.Login) (trials []credentials.LoginTrial) {
	t := cfg.Topology
	path, auth, members := etcdLogin, t.Etcd.Auth, t.Etcd.Endpoints
	if t.InZooKeeper() {
		path, auth, members = zooKeeperLogin, t.ZooKeeper.Auth, t.ZooKeeper.Servers
	}
	if !t.InEtcd() && !t.InZooKeeper() || auth.Username == "" {
		return nil
	}
	login := loginOf(path, auth.Password)
	for _, address := range members {
		ping := func(ctx context.Context, password string) error {
			ctx, cancel := context.WithTimeout(ctx, storeTrial)
			defer cancel()
			one, only := &config.Config{Topology: t, Pools: cfg.Pools}, config.Auth{Username: auth.Username, Password: config.NewSecret(password)}
			one.Topology.Etcd.Endpoints, one.Topology.Etcd.Auth = []string{address}, only
			one.Topology.ZooKeeper.Servers, one.Topology.ZooKeeper.Auth = []string{address}, only
			_, err := pools.ExamineStore(ctx, one)
			return err
		}
		trials = append(trials, credentials.LoginTrial{Login: login, Server: address, Ping: ping})
	}
	return trials
}
