local database, token = ARGV[1], ARGV[2]
redis.pcall('select', tonumber(database))
local released = 0
for _, lock in ipairs(KEYS) do
	if redis.call('GET', lock) == token then redis.pcall('DEL', lock) released = released + 1 end
end
return released
