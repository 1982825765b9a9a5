-- Says whether the header, the rows and the indexes of one key agree.
local key = KEYS[1]
local problem

local function call(name, ...) return redis.call(name, key, ...) end

local function expect(what, got, want)
  if got ~= want then
    problem = problem or what .. ' gives ' .. tostring(got) .. ', but the listing ' .. tostring(want)
  end
end

local checks = {}

function checks.none() end

function checks.string()
  expect('STRLEN', call('STRLEN'), #call('GET'))
end

function checks.list()
  local elements = call('LRANGE', 0, -1)
  expect('LLEN', call('LLEN'), #elements)
  for i, element in ipairs(elements) do
    expect('LINDEX', call('LINDEX', i - 1), element)
  end
end

function checks.set()
  local members = call('SMEMBERS')
  expect('SCARD', call('SCARD'), #members)
  for _, member in ipairs(members) do
    expect('SISMEMBER', call('SISMEMBER', member), 1)
  end
end

function checks.hash()
  local items = call('HGETALL')
  expect('HLEN', call('HLEN'), #items / 2)
  for i = 1, #items, 2 do
    expect('HGET', call('HGET', items[i]), items[i + 1])
  end
end

function checks.zset()
  local items = call('ZRANGEBYSCORE', '-inf', '+inf', 'WITHSCORES')
  expect('ZCARD', call('ZCARD'), #items / 2)
  for i = 1, #items, 2 do
    expect('ZSCORE', call('ZSCORE', items[i]), items[i + 1])
    expect('ZRANK', call('ZRANK', items[i]), (i - 1) / 2)
  end
end

function checks.stream()
  expect('XLEN', call('XLEN'), #call('XRANGE', '-', '+'))
  for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
    local name, pending = group[2], group[6]
    expect('XINFO GROUPS', pending, #call('XPENDING', name, '-', '+', 1000000))
  end
end

checks[call('TYPE').ok]()
return problem or 'consistent'
