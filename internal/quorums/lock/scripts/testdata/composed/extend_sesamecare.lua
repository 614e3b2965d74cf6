local database, token, ttl = ARGV[1], ARGV[2], ARGV[3]
redis.pcall('select', tonumber(database))
for _, lock in ipairs(KEYS) do if redis.call('GET', lock) ~= token then return 0 end end
for _, lock in ipairs(KEYS) do redis.call('SET', lock, token, 'px', ttl) end
return #KEYS
