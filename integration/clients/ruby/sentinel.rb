# Counts with redis-rb in Sentinel mode until it is killed. Arguments: the counter's name, and the sentinels.
require "redis"

$stdout.sync = true
name, *addresses = ARGV
sentinels = addresses.map { |address| address.split(":") }.map { |host, port| { host: host, port: port.to_i } }
redis = Redis.new(url: "redis://mymaster", sentinels: sentinels, role: :master, timeout: 2, id: name)
loop do
  begin
    redis.incr(name)
  rescue Redis::BaseError, SystemCallError => e
    puts e.inspect
  end
  sleep 0.2
end
