listeners:
  - address: ":6380"      # for clients
    announce: @CLIENTS@
    mode: standalone      # like a plain Redis; remove this line for cluster clients
  - {address: ":6381", announce: @REPLICA@, mode: replica}   # for Sentinel clients that ask for a replica
  - address: ":26379"     # tells Sentinel clients which proxy to use, as the master "mymaster"
    announce: @SENTINEL@
    mode: sentinel        # not for StackExchange.Redis: list port 6380 of each machine, without serviceName
    agree: true           # all members give a client the same answer
    auth: {password_file: /etc/ringmain/sentinel-password, previous_password_file: /etc/ringmain/previous-sentinel-password}
    accept_users: true    # also the applications' password: some clients have only one for both
