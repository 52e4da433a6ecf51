-- Returns the library cjson, and a function that resets its settings. The library uses the native pattern functions,
-- but only with patterns that take linear time.
local base, string, table, math, null, pairs = ...

local error, next, rawget, tonumber, type = base.error, base.next, base.rawget, base.tonumber, base.type
local char, find, format, gsub, match, sub = string.char, string.find, string.format, string.gsub, string.match,
    string.sub
local concat = table.concat

local MAX_DEPTH, MAX_SEARCHED_BYTES = 1000, 1 << 20
local DEFAULTS = {
    encode_max_depth = MAX_DEPTH, decode_max_depth = MAX_DEPTH,
    encode_invalid_numbers = false, encode_keep_buffer = true,
}
local settings = DEFAULTS

local unescaped = { b = "\b", f = "\f", n = "\n", r = "\r", t = "\t", ['"'] = '"', ["\\"] = "\\", ["/"] = "/" }
local escaped = { ["\127"] = "\\u007f" }
for code = 0, 31 do escaped[char(code)] = format("\\u%04x", code) end
for letter, character in next, unescaped do escaped[character] = "\\" .. letter end

local function encode_number(number)
    if number - number ~= 0 and not settings.encode_invalid_numbers then
        error("Cannot serialise number: must not be NaN or Inf", 0)
    end
    return format("%.14g", number)
end

local function encode_string(text) return '"' .. gsub(text, '[%c"\\/]', escaped) .. '"' end

-- Returns the highest index of a table whose keys are all positive integers, and otherwise 0.
local function get_array_length(value)
    local length, count = 0, 0
    for key in next, value do
        if math.type(key) ~= "integer" or key < 1 then return 0 end
        length, count = math.max(length, key), count + 1
    end
    if length > 10 and length > 2 * count then error("Cannot serialise table: excessively sparse array", 0) end
    return length
end

local function encode(value, depth)
    local kind = type(value)
    if kind == "string" then return encode_string(value) end
    if kind == "number" then return encode_number(value) end
    if kind == "boolean" then return value and "true" or "false" end
    if value == nil or value == null then return "null" end
    if kind ~= "table" then error("Cannot serialise " .. kind .. ": type not supported", 0) end
    if depth > settings.encode_max_depth then error("Cannot serialise, excessive nesting (" .. depth .. ")", 0) end

    local parts, length = {}, get_array_length(value)
    for i = 1, length do parts[i] = encode(rawget(value, i), depth + 1) end
    if length > 0 then return "[" .. concat(parts, ",") .. "]" end

    for key, member in pairs(value) do
        if type(key) == "number" then key = encode_number(key) end
        if type(key) ~= "string" then error("Cannot serialise table: table key must be a number or string", 0) end
        parts[#parts + 1] = encode_string(key) .. ":" .. encode(member, depth + 1)
    end
    return "{" .. concat(parts, ",") .. "}"
end

local function fail(expected, position)
    error("Expected " .. expected .. " but found invalid token at character " .. position, 0)
end

-- Returns the position of the next character of a set. The native find cannot be interrupted, so it gets a long text in
-- parts.
local function find_next(text, set, position)
    if #text - position < MAX_SEARCHED_BYTES then return (find(text, set, position)) end
    local length = 32
    while position <= #text do
        local offset = find(sub(text, position, position + length - 1), set)
        if offset then return position + offset - 1 end
        position, length = position + length, math.min(2 * length, MAX_SEARCHED_BYTES)
    end
end

-- Returns the first character at or after a position that is not white space, and its position.
local function peek(text, position)
    position = find_next(text, "[^ \t\r\n]", position) or #text + 1
    return sub(text, position, position), position
end

local function to_utf8(code)
    if code < 0x80 then return char(code) end
    local tail, max_lead = "", 0x3f
    repeat
        tail, code, max_lead = char(0x80 | code & 0x3f) .. tail, code >> 6, max_lead >> 1
    until code <= max_lead
    return char(~max_lead << 1 & 0xff | code) .. tail
end

-- Each of the following functions returns a value and the position after it.
local function decode_escape(text, position)
    local character = unescaped[sub(text, position + 1, position + 1)]
    if character then return character, position + 2 end
    local code = tonumber(match(text, "^\\u(%x%x%x%x)", position) or fail("an escape code", position), 16)
    if code < 0xd800 or code > 0xdfff then return to_utf8(code), position + 6 end
    local low = code < 0xdc00 and match(text, "^\\u([dD][c-fC-F]%x%x)", position + 6)
    if not low then fail("a surrogate pair", position) end
    return to_utf8(0x10000 + (code - 0xd800 << 10) + tonumber(low, 16) - 0xdc00), position + 12
end

local function decode_string(text, position)
    local parts = {}
    position = position + 1
    while true do
        local stop = find_next(text, '["\\]', position) or fail("the end of a string", #text + 1)
        parts[#parts + 1] = sub(text, position, stop - 1)
        if sub(text, stop, stop) == '"' then return concat(parts), stop + 1 end
        parts[#parts + 1], position = decode_escape(text, stop)
    end
end

local literals = { ["true"] = true, ["false"] = false, null = null }

local function decode(text, start, depth)
    local first, position = peek(text, start)
    if first == '"' then return decode_string(text, position) end
    if first ~= "[" and first ~= "{" then
        local word = sub(text, position, (find_next(text, "[^-+.%w]", position) or 0) - 1)
        local value = literals[word]
        if value == nil then value = (tonumber(word) or fail("value", position)) + 0.0 end
        return value, position + #word
    end

    if depth > settings.decode_max_depth then error("Found too many nested data structures (" .. depth .. ")", 0) end
    local result, closer = {}, first == "[" and "]" or "}"
    local token, next_position = peek(text, position + 1)
    if token == closer then return result, next_position + 1 end
    repeat
        local key = #result + 1
        if first == "{" then
            token, position = peek(text, position + 1)
            if token ~= '"' then fail("object key string", position) end
            key, position = decode_string(text, position)
            token, position = peek(text, position)
            if token ~= ":" then fail("colon", position) end
        end
        result[key], position = decode(text, position + 1, depth + 1)
        token, position = peek(text, position)
    until token ~= ","
    if token ~= closer then fail("comma or " .. closer, position) end
    return result, position + 1
end

local cjson = {
    null = null,
    encode = function(value) return encode(value, 1) end,
    decode = function(text)
        if type(text) ~= "string" and type(text) ~= "number" then error("bad argument #1 to 'decode'", 2) end
        text = text .. ""
        local value, position = decode(text, 1, 1)
        if peek(text, position) ~= "" then fail("the end", position) end
        return value
    end,
}

for name, default in next, DEFAULTS do
    cjson[name] = function(value)
        if value == nil then return settings[name] end
        if type(value) ~= type(default) then error("bad argument #1 to '" .. name .. "'", 2) end
        local changed = {}
        for key, current in next, settings do changed[key] = current end
        changed[name], settings = value, changed
        return value
    end
end

return cjson, function() settings = DEFAULTS end
