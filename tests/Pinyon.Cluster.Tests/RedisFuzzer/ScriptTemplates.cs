namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>The scripts that the fuzzer sends. A row's text has the arguments that follow the script.</summary>
internal static class ScriptTemplates
{
    /// <summary>
    /// Runs the command in ARGV. A double cannot hold a huge integer, and Redis's conversion of 2^63 back to an integer
    /// is undefined, so such replies are replaced.
    /// </summary>
    private const string CallerBody = """
        local reply = call(unpack(ARGV))
        if type(reply) == 'number' and math.abs(reply) > 2^53 then return 'huge' end
        return reply
        """;

    /// <summary>Defines <c>x</c> and <c>y</c> as the first two arguments.</summary>
    private const string Numbers = "local x, y = tonumber(ARGV[1]), tonumber(ARGV[2]) ";

    /// <summary>
    /// Defines a function that converts a number to text in several ways. It leaves out the numbers of 15 and 16
    /// digits, which Pinyon does not round to 14, because they can be scan cursors.
    /// </summary>
    private const string Texts = """
        local function texts(n)
            if math.abs(n) >= 1e14 and math.abs(n) <= 2^53 then return 'cursor' end
            return {tostring(n), n .. '', table.concat({n, 1}, ' '), string.format('%.2f %s', n, n)}
        end

        """;

    /// <summary>
    /// Parses <c>text</c>. Only Lua 5.1 accepts all of C's names for infinity and NaN, ignores what follows a zero
    /// byte, and has a whole number -0, so such texts are left out.
    /// </summary>
    private const string Parse = """
        if text:find('[nN]') or text:find('\0', 1, true) or text == '-0' then return 'special' end
        return tonumber(text) and string.format('%.17g', tonumber(text))
        """;

    /// <summary>Defines a function that shows a decoded value. The order of an object's keys is undefined.</summary>
    private const string Show = """
        local function show(value)
            if type(value) == 'number' then return string.format('%.17g', value) end
            if type(value) ~= 'table' then return value == cjson.null and 'null' or {type(value), tostring(value)} end
            local keys, shown = {}, {}
            for key in pairs(value) do keys[#keys + 1] = key end
            table.sort(keys)
            for i, key in ipairs(keys) do shown[i] = {key, show(value[key])} end
            return shown
        end

        """;

    /// <summary>
    /// Runs the expression CALL with the list <c>t</c>, and with the arguments <c>a</c> and <c>b</c>, which are numbers
    /// if they start with "=". Returns the results and the list. Error messages and the signs of zero and NaN differ.
    /// </summary>
    private const string LibraryCaller = """
        local function convert(text) return text:sub(1, 1) == '=' and tonumber(text:sub(2)) or text end
        local a, b, t, shown = convert(ARGV[1]), convert(ARGV[2]), {'x', 'y', 'z'}, {}
        local function show(value)
            if type(value) ~= 'number' then return type(value) .. ' ' .. tostring(value) end
            return value == value and string.format('%.12g', value + 0) or 'nan'
        end
        local results = {pcall(function() return CALL end)}
        if not results[1] then return 'error' end
        for i = 2, 16 do shown[#shown + 1] = show(results[i]) end
        for i = -8, 8 do shown[#shown + 1] = show(t[i]) end
        return shown
        """;

    private static readonly string[] LibraryCalls =
    [
        "table.insert(t, a, b)", "table.remove(t, a)", "table.concat(t, a)", "table.concat(t, '', a, b)",
        "unpack(t, a, b)", "select(a, 'x', 'y', 'z')", "tonumber(a, 10)", "tonumber('11', a)",
        "string.byte('pine', a, b)", "string.byte(a)", "string.char(a)", "string.sub('pine', a, b)", "string.sub(a, b)",
        "string.rep(a, b)", "string.len(a), string.reverse(a), string.upper(a), string.lower(b)",
        "string.find('1.5 -2', a, b, true)", "string.match('pine', '%a', a)", "string.gmatch(a, '%d')()",
        "string.gsub('pine', '%a', a, b)", "string.format(a)", "string.format('%s %q', a, b)",
        "string.format('%d %5.2f', a, b)", "math.abs(a), math.ceil(a), math.floor(a), math.modf(b)",
        "math.fmod(a, b), math.pow(a, b), math.ldexp(a, b)", "math.max(a, b), math.min(a, b)",
        "math.log(a, b), math.log10(a), math.exp(a), math.sqrt(b)", "math.atan(a, b), math.atan2(a, b)",
        "math.sin(a), math.cos(a), math.tan(a), math.asin(b), math.acos(b), math.deg(a), math.rad(b)",
        "bit.band(a, b), bit.bor(a, b), bit.bxor(a, b), bit.bnot(a), bit.tobit(a), bit.bswap(b)",
        "bit.lshift(a, b), bit.rshift(a, b), bit.arshift(a, b), bit.rol(a, b), bit.ror(a, b)", "bit.tohex(a, b)",
        "redis.setresp(a)",
    ];

    /// <summary>The scripts that pass strings and fractions to the functions of Lua's standard library.</summary>
    public static CommandTemplate[] Library { get; } = Array.ConvertAll(
        LibraryCalls, call => Eval(LibraryCaller.Replace("CALL", call), "0 <lua-argument> <lua-argument>"));

    /// <summary>The scripts that run the command in ARGV, and raise or return its error.</summary>
    public static string[] Callers { get; } =
        ["local call = redis.call " + CallerBody, "local call = redis.pcall " + CallerBody];

    /// <summary>The scripts that convert numbers and JSON.</summary>
    public static CommandTemplate[] Conversions { get; } =
    [
        // Redis 7.0 would store other digits, so these scripts remove the numbers that they store.
        Eval("redis.call('set', KEYS[1], ARGV[1] + 0) return redis.call('getdel', KEYS[1])",
            "1 <key> <decimal>", Comparison.Number),
        Eval(Numbers + "redis.call('set', ARGV[3], x * y) return redis.call('getdel', ARGV[3])",
            "0 <decimal> <decimal> <key>", Comparison.Number),
        Eval("redis.call('set', KEYS[1], 19.99) return redis.call('getdel', KEYS[1])", "1 <key>", Comparison.Number),
        Eval(Numbers + "return {double = x + y}", "0 <decimal> <decimal>", Comparison.Number),
        Eval(Numbers + "return {math.fmod(x, 1e15), math.fmod(math.floor(y), 1000), 19.99}", "0 <decimal> <decimal>"),
        Eval("return redis.call('incrby', KEYS[1], math.floor(math.fmod(ARGV[1], 1e9))) > 0", "1 <key> <decimal>"),

        Eval(Numbers + Texts + "return {texts(x), texts(x + y), texts(x * y), texts(math.ceil(math.abs(y)))}",
            "0 <decimal> <decimal>"),
        Eval("local text = ARGV[1] " + Parse, "0 <float>"),
        Eval("local text = redis.call('get', KEYS[1]) or '' " + Parse, "1 <key>"),
        Eval("""
            local cursor, keys = 0, {}
            repeat
                local page = redis.call('scan', cursor, 'count', 2)
                cursor = tonumber(page[1])
                for _, key in ipairs(page[2]) do keys[key] = redis.call('exists', key) == 1 or nil end
            until cursor == 0
            local found = {}
            for key in pairs(keys) do found[#found + 1] = key end
            return found
            """, "0", Comparison.Unordered),

        Eval(Show + "return show(cjson.decode(ARGV[1]))", "0 <json>"),
        Eval(Show + "return show(cjson.decode(cjson.encode(cjson.decode(ARGV[1]))))", "0 <json>"),
        Eval("return cjson.encode(cjson.decode(ARGV[1]))", "0 <ordered-json>"),
        Eval("return redis.call('set', KEYS[1], cjson.encode({price = tonumber(ARGV[1])}))", "1 <key> <decimal>"),
        Eval("local text = cjson.encode(ARGV) return {text, cjson.decode(text)}", "0 <value> [<value>]"),
        Eval("return (pcall(cjson.decode, ARGV[1]:sub(1, -2)))", "0 <json>"),
    ];

    /// <summary>
    /// The commands that clear a database in the middle of a script or transaction, which needs a single owner. None is
    /// queued.
    /// </summary>
    public static CommandTemplate[] Flushes { get; } =
    [
        Eval("""
            redis.call('set', 'temp', 'old')
            redis.call('flushdb')
            redis.call('append', ARGV[1], 'new')
            return {redis.call('dbsize'), redis.call('keys', '*'), redis.call('mget', 'temp', ARGV[1])}
            """, "0 <key>"),
        new("UNWATCH; MULTI; SET <key> <word>; FLUSHDB; APPEND <key> <word>; DBSIZE; MGET <all-keys>; EXEC"),
    ];

    /// <summary>Returns whether a script may call a command: none on the session or the server, and no flush.</summary>
    public static bool CanCall(FuzzCommand command) => command.Name is not ("SELECT" or "HELLO" or "CLIENT" or "RESET"
        or "WATCH" or "UNWATCH" or "EXEC" or "DISCARD" or "PUBSUB" or "FLUSHDB" or "FLUSHALL");

    private static CommandTemplate Eval(string script, string arguments, Comparison comparison = Comparison.Exact) =>
        new($"EVAL {arguments}", comparison) { Script = script };
}
