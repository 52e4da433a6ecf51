-- Builds the environment of scripts, and returns the function that runs one script in it.
--
-- Scripts of all clients share this environment, so nothing in it may be changed. The host can interrupt only Lua code,
-- so every library function whose running time is not bounded by the memory limit is replaced here.
local host_match, host_sha1, host_log, host_encode, host_decode, seed, null = ...
local base, string, table, math, debug, coroutine, create_cjson = select(8, ...)

local error, next, pcall, xpcall, select = base.error, base.next, base.pcall, base.xpcall, base.select
local rawequal = base.rawequal
local type, tonumber, tostring, rawget, rawset = base.type, base.tonumber, base.tostring, base.rawget, base.rawset
local byte, sub, find, format, rep = string.byte, string.sub, string.find, string.format, string.rep
local concat, pack, unpack = table.concat, table.pack, table.unpack
local floor, ceil, math_type = math.floor, math.ceil, math.type
local raw_getmetatable, raw_setmetatable, yield = debug.getmetatable, debug.setmetatable, coroutine.yield

local function copy(source, names)
    local target = {}
    for name in string.gmatch(names, "%S+") do target[name] = source[name] end
    return target
end

-- Read-only tables

-- The value of a protected table's __metatable is itself protected.
local is_protected, hidden_metatable = {}, {}

local function refuse_change() error("Attempt to modify a readonly table", 2) end

local function protect(contents, proxy)
    local function iterate(_, key) return next(contents, key) end
    proxy = raw_setmetatable(proxy or {}, {
        __index = contents,
        __newindex = refuse_change,
        __pairs = function() return iterate end,
        __metatable = hidden_metatable,
    })
    is_protected[proxy] = true
    return proxy
end

protect({}, hidden_metatable)

-- Numbers. Lua 5.1 has only floats, prints whole ones without a fraction, and truncates where it needs an integer.

-- Lua 5.1 prints 14 digits. Pinyon's scan cursors have up to 16, so whole numbers retain all their exact digits.
local function format_float(value)
    local is_exact = value >= 1e14 and value <= 2 ^ 53 and value % 1 == 0
    return format(is_exact and "%.0f" or "%.14g", value)
end

local function to_text(value)
    if math_type(value) == "float" then return format_float(value) end
    return tostring(value)
end

local infinities = { inf = math.huge, ["+inf"] = math.huge, ["-inf"] = -math.huge }

-- Converts an argument in whose place Lua 5.1 needs an integer. Any other value stays, and fails where it is used.
local function truncate(value)
    local number = tonumber(value)
    if math_type(number) ~= "float" then return number or value end
    return number < 0 and ceil(number) or floor(number)
end

-- Every number that a script converts or receives is a float, because the arithmetic of integers wraps around.
local function to_float(value, radix)
    local number
    radix = radix and truncate(radix) or 10
    if radix == 10 then number = tonumber(value) else number = tonumber(to_text(value), radix) end
    return number and number * 1.0 or infinities[value]
end

for name in string.gmatch("__add __sub __mul __div __mod __pow __unm", "%S+") do
    local calculate = raw_getmetatable("")[name]
    raw_getmetatable("")[name] = function(left, right)
        return calculate(to_float(left) or left, to_float(right) or right)
    end
end

local function check_number(value, name)
    return to_float(value) or error("bad argument to '" .. name .. "' (number expected, got " .. type(value) .. ")", 3)
end

local function check_string(value, name)
    if type(value) == "string" then return value end
    if type(value) == "number" then return to_text(value) end
    error("bad argument to '" .. name .. "' (string expected, got " .. type(value) .. ")", 3)
end

-- The host compiles "a .. b" as "a .. joiner .. b". Lua evaluates that from the right, so the joiner sees b and then a.
local joiner, right_operand = {}, nil
raw_setmetatable(joiner, {
    __metatable = false,
    __newindex = refuse_change,
    __concat = function(left, right)
        if left == joiner then
            right_operand = right
            return joiner
        end
        right, right_operand = right_operand, nil
        if math_type(left) == "float" then left = format_float(left) end
        if math_type(right) == "float" then right = format_float(right) end
        return left .. right
    end,
})
is_protected[joiner] = true

-- string

local strings = {}
for name, native in next, copy(string, "len lower reverse upper") do
    strings[name] = function(text, ...) return native(check_string(text, name), ...) end
end

-- A native function must not convert many arguments, because each can be a huge string that consists of one number.
function strings.char(...)
    local codes = pack(...)
    for i = 1, codes.n do codes[i] = truncate(codes[i]) end
    return string.char(unpack(codes, 1, codes.n))
end

function strings.byte(text, first, last) return byte(check_string(text, "byte"), truncate(first), truncate(last)) end

function strings.sub(text, first, last) return sub(check_string(text, "sub"), truncate(first), truncate(last)) end

function strings.rep(text, count)
    text, count = check_string(text, "rep"), check_number(count, "rep")
    return text == "" and "" or rep(text, truncate(count))
end

-- The native format refuses longer conversion specifiers.
local MAX_SPECIFIER_BYTES = 32

function strings.format(template, ...)
    template = check_string(template, "format")
    local values, index, position = pack(...), 0, 1
    while true do
        local first = find(template, "%", position, true)
        if not first then return format(template, unpack(values, 1, values.n)) end
        local _, length, conversion = find(sub(template, first, first + MAX_SPECIFIER_BYTES), "^%%[-+ #.%d]*(.?)")
        position = first + length
        if conversion ~= "%" then index = index + 1 end
        if conversion == "p" then error("invalid option '%p' to 'format'", 2) end
        if conversion == "s" then
            values[index] = to_text(values[index])
        elseif conversion == "q" then
            values[index] = check_string(values[index], "format")
        elseif find("cdiouxX", conversion, 1, true) then
            values[index] = truncate(values[index])
        elseif find("aAeEfFgG", conversion, 1, true) then
            values[index] = check_number(values[index], "format")
        end
    end
end

-- host_match returns the first and last position of a match and its captures; nil; or false and an error message.
local function checked(first, ...)
    if first == false then error((...), 2) end
    return first, ...
end

local function captures(text, first, last, ...)
    if not first then return nil end
    if select("#", ...) == 0 then return sub(text, first, last) end
    return ...
end

function strings.find(text, pattern, start, is_plain)
    text, pattern = check_string(text, "find"), check_string(pattern, "find")
    return checked(host_match(text, pattern, truncate(check_number(start or 1, "find")), is_plain))
end

function strings.match(text, pattern, start)
    text, pattern = check_string(text, "match"), check_string(pattern, "match")
    return captures(text, checked(host_match(text, pattern, truncate(check_number(start or 1, "match")))))
end

function strings.gmatch(text, pattern)
    text, pattern = check_string(text, "gmatch"), check_string(pattern, "gmatch")
    if sub(pattern, 1, 1) == "^" then pattern = "%" .. pattern end
    local position = 1
    local function advance(first, last, ...)
        if first then position = last < first and first + 1 or last + 1 end
        return captures(text, first, last, ...)
    end
    return function()
        if position <= #text + 1 then return advance(checked(host_match(text, pattern, position))) end
    end
end

local function expand(template, whole, values)
    local parts, position = {}, 1
    while true do
        local escape = find(template, "%", position, true)
        parts[#parts + 1] = sub(template, position, escape and escape - 1)
        if not escape then return concat(parts) end
        local character = sub(template, escape + 1, escape + 1)
        local index = tonumber(character)
        if index and index > #values then error("invalid capture index", 3) end
        parts[#parts + 1] = index == 0 and whole or values[index] or character
        position = escape + 2
    end
end

function strings.gsub(text, pattern, replacement, max_count)
    text, pattern = check_string(text, "gsub"), check_string(pattern, "gsub")
    local kind = type(replacement)
    if kind ~= "table" and kind ~= "function" then replacement = check_string(replacement, "gsub") end
    max_count = truncate(max_count) or #text + 1
    if sub(pattern, 1, 1) == "^" and max_count > 1 then max_count = 1 end

    local parts, count, position, copied = {}, 0, 1, 0
    while count < max_count and position <= #text + 1 do
        local match = { checked(host_match(text, pattern, position)) }
        local first, last = match[1], match[2]
        if not first then break end
        local whole, values, value = sub(text, first, last), { captures(text, unpack(match)) }, nil
        if kind == "table" then
            value = replacement[values[1]]
        elseif kind == "function" then
            value = replacement(unpack(values))
        else
            value = expand(replacement, whole, values)
        end
        count = count + 1
        parts[count] = sub(text, copied + 1, first - 1) .. check_string(value or whole, "gsub")
        copied = last
        position = last < first and first + 1 or last + 1
    end
    return concat(parts) .. sub(text, copied + 1), count
end

raw_getmetatable("").__index = strings
raw_getmetatable("").__metatable = false

-- table

local tables = {}

-- Ignores metamethods, as Lua 5.1 does. The native function could call a slow native __index without interruption.
function tables.unpack(list, first, last)
    first, last = first and truncate(first), last and truncate(last)
    if not raw_getmetatable(list) then return unpack(list, first, last) end
    local plain = {}
    for key, value in next, list do plain[key] = value end
    return unpack(plain, first, last)
end

function tables.getn(list) return #list end

function tables.maxn(list)
    local largest = 0
    for key in next, list do
        if type(key) == "number" and key > largest then largest = key end
    end
    return largest
end

function tables.insert(list, ...)
    local count, position, value = select("#", ...), ...
    if count == 1 then
        list[#list + 1] = position
        return
    end
    if count ~= 2 then error("wrong number of arguments to 'insert'", 2) end
    position = truncate(position)
    for i = #list, position, -1 do list[i + 1] = list[i] end
    list[position] = value
end

function tables.remove(list, position)
    local length = #list
    position = position and truncate(position) or length
    if position < 1 or position > length then return end
    local value = list[position]
    for i = position, length - 1 do list[i] = list[i + 1] end
    list[length] = nil
    return value
end

function tables.concat(list, separator, first, last)
    local parts, offset = {}, truncate(first or 1) - 1
    for i = offset + 1, truncate(last or #list) do parts[i - offset] = check_string(rawget(list, i), "concat") end
    return concat(parts, separator and check_string(separator, "concat"))
end

local function is_less(left, right) return left < right end

-- A bottom-up merge sort.
function tables.sort(list, precedes)
    precedes = precedes or is_less
    local length, width, source, target = #list, 1, list, {}
    while width < length do
        for start = 1, length, 2 * width do
            local left, right = start, start + width
            local middle, stop = right, math.min(right + width - 1, length)
            for i = start, stop do
                if left >= middle or (right <= stop and precedes(source[right], source[left])) then
                    target[i], right = source[right], right + 1
                else
                    target[i], left = source[left], left + 1
                end
            end
        end
        source, target, width = target, source, 2 * width
    end
    for i = 1, length do list[i] = source[i] end
end

-- Lua 5.4 seeds its string hashes randomly. Scripts build keys and members from a table's order, which must therefore
-- be the same in every interpreter. This iterates over the string keys last, and in sorted order.
local native_pairs = base.pairs

local function is_lower_number(left, right) return math_type(left) and (not math_type(right) or left < right) end

local function ordered_pairs(target)
    if type(target) ~= "table" or is_protected[target] then return native_pairs(target) end
    local keys, names, name_bytes, position = {}, {}, 0, 0
    for key in next, target do
        if type(key) == "string" then names[#names + 1], name_bytes = key, name_bytes + #key end
    end
    if #names == 0 then return next, target, nil end

    for key in next, target do
        if type(key) ~= "string" then keys[#keys + 1] = key end
    end
    tables.sort(keys, is_lower_number)
    -- The native sort cannot be interrupted.
    if #names <= 2048 and name_bytes <= 65536 then table.sort(names) else tables.sort(names) end
    for i = 1, #names do keys[#keys + 1] = names[i] end
    return function()
        repeat position = position + 1 until keys[position] == nil or rawget(target, keys[position]) ~= nil
        return keys[position], rawget(target, keys[position])
    end
end

-- math and bit

local maths = copy(math, "abs acos asin cos deg exp fmod huge modf pi rad sin sqrt tan")
maths.atan2, maths.mod = math.atan, math.fmod

-- The native max and min compare strings as text, without interruption. Lua 5.1 converts them to numbers.
local function select_extreme(name, choose)
    return function(first, ...)
        local result, others = check_number(first, name), pack(...)
        for i = 1, others.n do result = choose(result, check_number(others[i], name)) end
        return result
    end
end

maths.max, maths.min = select_extreme("max", math.max), select_extreme("min", math.min)

function maths.ceil(value) return ceil(value) + 0.0 end
function maths.floor(value) return floor(value) + 0.0 end
function maths.pow(value, exponent) return value ^ exponent end
function maths.atan(value) return math.atan(value) end
function maths.log(value) return math.log(value) end
function maths.log10(value) return math.log(value, 10) end
function maths.ldexp(value, exponent) return value * 2.0 ^ truncate(exponent) end

function maths.random(low, high)
    if high then return math.random(truncate(low), truncate(high)) end
    return low and math.random(1, truncate(low)) or math.random()
end

-- While seed is set, it is the secret seed with which the next script starts.
function maths.randomseed(value)
    seed = seed or math.random(0)
    math.randomseed(truncate(value))
end

-- Adding 2^52 rounds a half to the even number, as in Redis's bit library.
local function unsigned(value) return floor(value % 0x100000000 + 2 ^ 52) & 0xffffffff end
local function signed(value) return ((value & 0xffffffff) ~ 0x80000000) - 0x80000000 end

local function fold(combine)
    return function(result, ...)
        local values = pack(...)
        result = unsigned(result)
        for i = 1, values.n do result = combine(result, unsigned(values[i])) end
        return signed(result)
    end
end

local function shift(move)
    return function(value, count) return signed(move(unsigned(value), unsigned(count) & 31)) end
end

local bit = {
    tobit = fold(),
    band = fold(function(a, b) return a & b end),
    bor = fold(function(a, b) return a | b end),
    bxor = fold(function(a, b) return a ~ b end),
    lshift = shift(function(value, count) return value << count end),
    rshift = shift(function(value, count) return value >> count end),
    arshift = shift(function(value, count) return signed(value) >> count end),
    rol = shift(function(value, count) return value << count | value >> (32 - count) end),
    ror = shift(function(value, count) return value >> count | value << (32 - count) end),
}

function bit.bnot(value) return signed(~unsigned(value)) end
function bit.bswap(value) return (string.unpack(">i4", string.pack("<I4", unsigned(value)))) end

function bit.tohex(value, digits)
    digits = signed(unsigned(digits or 8))
    local text = format(digits < 0 and "%08X" or "%08x", unsigned(value))
    return sub(text, 9 - math.min(math.abs(digits), 8))
end

-- redis. A call yields the protocol version and the arguments. The host resumes with a success flag and the reply.

local redis = { LOG_DEBUG = 0, LOG_VERBOSE = 1, LOG_NOTICE = 2, LOG_WARNING = 3 }
redis.REPL_NONE, redis.REPL_AOF, redis.REPL_SLAVE, redis.REPL_REPLICA, redis.REPL_ALL = 0, 1, 2, 2, 3
redis.REDIS_VERSION, redis.REDIS_VERSION_NUM = "7.4.0", 0x070400
local protocol = 2

local function fail(message) error({ err = "ERR " .. message }) end

function redis.call(...)
    local succeeded, reply = yield(protocol, ...)
    if not succeeded then error(reply) end
    return reply
end

function redis.pcall(...)
    local _, reply = yield(protocol, ...)
    return reply
end

function redis.status_reply(text)
    if type(text) ~= "string" then return { err = "ERR wrong number or type of arguments" } end
    return { ok = text }
end

function redis.error_reply(text)
    if type(text) ~= "string" then return { err = "ERR wrong number or type of arguments" } end
    if byte(text) == byte("-") then text = sub(text, 2) end
    return { err = find(text, " ", 1, true) and text or "ERR " .. text }
end

function redis.sha1hex(...)
    if select("#", ...) ~= 1 then fail("wrong number of arguments") end
    return host_sha1(check_string(... or "", "sha1hex"))
end

function redis.log(level, ...)
    if select("#", ...) == 0 then fail("redis.log() requires two arguments or more.") end
    if type(level) ~= "number" then fail("First argument must be a number (log level).") end
    if level < redis.LOG_DEBUG or level > redis.LOG_WARNING then fail("Invalid debug level.") end
    host_log(floor(level), tables.concat({ ... }, " "))
end

function redis.setresp(version)
    version = truncate(version)
    if version ~= 2 and version ~= 3 then fail("RESP version must be 2 or 3.") end
    protocol = version
end

function redis.replicate_commands() return true end
function redis.set_repl() end

-- Globals

local globals = copy(base, "assert error getmetatable ipairs next rawequal rawget type")
local cjson, reset_cjson = create_cjson(base, null, host_encode, host_decode)
globals._VERSION, globals.tostring, globals.unpack = "Lua 5.1", to_text, tables.unpack
globals.tonumber, globals.pairs = to_float, ordered_pairs
globals.string, globals.table, globals.math = protect(strings), protect(tables), protect(maths)
globals.bit, globals.redis, globals.cjson = protect(bit), protect(redis), protect(cjson)

function globals.select(index, ...) return select(truncate(index), ...) end

function globals.rawset(target, key, value)
    if is_protected[target] then refuse_change() end
    return rawset(target, key, value)
end

-- Only copies of these metamethods are installed. Finalizers and weak tables would run where the host cannot interrupt.
local events = {}
for name in string.gmatch("index newindex call tostring concat eq lt le unm add sub mul div mod pow", "%S+") do
    events[#events + 1] = "__" .. name
end

-- Gives a script's __concat its real right operand in place of the joiner.
local function without_joiner(metamethod)
    return function(left, right)
        if rawequal(right, joiner) then right = right_operand end
        return metamethod(left, right)
    end
end

function globals.setmetatable(target, metatable)
    if type(target) ~= "table" then error("bad argument #1 to 'setmetatable' (table expected)", 2) end
    if is_protected[target] then refuse_change() end
    local installed = metatable and { __metatable = rawget(metatable, "__metatable") or metatable }
    if not installed then return raw_setmetatable(target, nil) end
    for i = 1, #events do installed[events[i]] = rawget(metatable, events[i]) end
    installed.__concat = installed.__concat and without_joiner(installed.__concat)

    -- As in Lua 5.1. Lua 5.4 would follow a cycle of callable tables for minutes, without interruption.
    if type(installed.__call) ~= "function" then installed.__call = nil end
    return raw_setmetatable(target, installed)
end

local function unwrap_error(succeeded, ...)
    if succeeded or type((...)) ~= "table" then return succeeded, ... end
    return false, rawget(..., "err") or ...
end

function globals.pcall(...) return unwrap_error(pcall(...)) end

-- The native xpcall can run its handler inside a hook, where the host cannot interrupt it.
local function handle_error(handler, succeeded, ...)
    if succeeded then return true, ... end
    return false, (select(2, pcall(handler, ...)))
end

function globals.xpcall(body, handler, ...) return handle_error(handler, pcall(body, ...)) end

raw_setmetatable(globals, {
    __index = function(_, name)
        error("Script attempted to access nonexistent global variable '" .. to_text(name) .. "'", 2)
    end,
})
local environment = protect(globals)
globals._G = environment

-- No script can reach Lua's own globals. They are removed as a second defense, because they include load and dofile.
for name in next, base do base[name] = nil end

-- Running a script

local error_line

local function record_line(problem)
    for level = 2, 12 do
        local frame = debug.getinfo(level, "Sl")
        if frame and frame.source == "@user_script" then
            error_line = frame.currentline
            break
        end
    end
    return problem
end

-- Returns the script's result, or an error message and the line of the error. The host may have abandoned the previous
-- script at any instruction, so all shared state is reset at the start.
return function(script, keys, arguments)
    if seed then math.randomseed(seed) end
    reset_cjson()
    globals.KEYS, globals.ARGV, protocol, error_line, seed, right_operand = keys, arguments, 2, 0, nil, nil
    local succeeded, result = xpcall(script, record_line, environment, joiner)
    globals.KEYS, globals.ARGV, right_operand = false, false, nil
    if succeeded then return result end

    local message = type(result) == "table" and rawget(result, "err")
    if type(message) == "string" then return message, error_line end
    local is_text = type(result) == "string" or type(result) == "number"
    return "ERR " .. (is_text and to_text(result) or "unknown error"), error_line
end
