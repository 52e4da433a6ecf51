-- Returns the library cjson, and a function that resets its settings. The host converts the values.
local base, null, host_encode, host_decode = ...
local error, next, type = base.error, base.next, base.type

local MAX_DEPTH = 1000
local DEFAULTS = {
    encode_max_depth = MAX_DEPTH, decode_max_depth = MAX_DEPTH,
    encode_invalid_numbers = false, encode_keep_buffer = true,
}
local settings = DEFAULTS

-- The host returns a result and nil, or nil and an error message.
local function checked(result, message)
    if message then error(message, 0) end
    return result
end

local cjson = { null = null }

function cjson.encode(value)
    return checked(host_encode(value, settings.encode_max_depth, settings.encode_invalid_numbers))
end

function cjson.decode(text)
    if type(text) ~= "string" and type(text) ~= "number" then error("bad argument #1 to 'decode'", 2) end
    return checked(host_decode(text .. "", settings.decode_max_depth))
end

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
