-- What every generated program starts with. Its helpers hide what Lua leaves unspecified:
-- addresses, the order of pairs, and the wording of errors that the program did not raise itself.
local out, fuel = {}, 40
local function show(v, depth)
  local kind = type(v)
  if kind == 'number' then return string.format('%.17g', v) end
  if kind == 'string' then return '"' .. v .. '"' end
  if kind == 'boolean' then return tostring(v) end
  if kind ~= 'table' or depth > 3 or v == _G then return kind end
  local parts = {}
  for key, item in next, v do parts[#parts + 1] = show(key, depth + 1) .. '=' .. show(item, depth + 1) end
  table.sort(parts)
  return '{' .. table.concat(parts, ',') .. '}'
end
local function emit(...)
  local parts = {}
  for i = 1, select('#', ...) do parts[i] = show(select(i, ...), 1) end
  if #out < 300 then out[#out + 1] = table.concat(parts, ' ') end
  return ...
end
local function clean(...)
  local ok, e = ...
  if not ok and type(e) == 'string' and not e:find('raised') then return false, 'error' end
  return ...
end
local function try(...) return clean(pcall(...)) end
local function spent() fuel = fuel - 1 return fuel < 0 end
local function id(...) return ... end
local function about(x) return string.format('%.9g', x) end
local Object = {}
local function number(x) return type(x) == 'table' and rawget(x, 'v') or tonumber(x) or 0 end
local function new(v) return setmetatable({v = v}, Object) end
for name, factor in pairs{add = 2, sub = 3, mul = 5, div = 7, mod = 11, pow = 13, unm = 17, concat = 19} do
  Object['__' .. name] = function(a, b) emit(name, a, b) return new(number(a) * factor - number(b)), 1 end
end
function Object.__eq(a, b) emit('eq', a, b) return a.v == b.v and 1 or nil end
function Object.__lt(a, b) emit('lt', a, b) return a.v < b.v and 'yes' end
function Object.__len() return 99 end
function Object.__tostring(o) return 'object ' .. o.v end
function Object:__call(...) return self.v, ... end
function Object:__newindex(k, v) emit('newindex', k, v) end
function Object:__index(k) emit('index', k) return rawget(Object, k) or 7 end
function Object:plus(n, ...) return self.v + n + select('#', ...) end
local num0, str0, bool0, any0, list0, map0, obj0 = 3, 'text', true, nil, {4, 2, 9}, {x = 1}, new(5)
local function fn0(n, s, v) return number(n) + 1, s, v end
local vf0 = id
