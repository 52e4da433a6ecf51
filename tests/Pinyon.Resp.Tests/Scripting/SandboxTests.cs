using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Scripting.Lua;

namespace Pinyon.Resp.Tests.Scripting;

public sealed class SandboxTests
{
    private const string Timeout = "it has exceeded 2 ms";
    private const string ReadOnly = "readonly table";
    private const string Missing = "nonexistent global";

    private static readonly RespOptions Limits = new()
    {
        BufferBytes = 8 << 20,
        ScriptTimeout = TimeSpan.FromMilliseconds(2),
    };

    // The expected replies are those of Redis 7.0.
    [Theory]
    [InlineData("return 3.99", ":3")]
    [InlineData("return redis.REDIS_VERSION", RespServer.RedisVersion)]
    [InlineData("return false", "(nil)")]
    [InlineData("return {ok='fine'}", "fine")]
    [InlineData("return redis.error_reply('MY problem')", "-MY problem")]
    [InlineData("return 'k' .. 10/2 .. '..' .. [[..]] -- it's ..", "k5....")]
    [InlineData("return tostring(2^10) .. string.format(' %d %s %5.1f%%', 3.5, 4/2, 1)", "1024 3 2   1.0%")]
    [InlineData("redis.call('set', 'k', 1e15) return redis.call('get', 'k')", "1000000000000000")]
    [InlineData("return tostring(tonumber('1700000000123456') * 10000 / 1000000)", "17000000001235")]
    [InlineData("return '1700000000123456' * 10000 > 0 and math.floor(1.7e15) * 10000 > 0", ":1")]
    [InlineData("return redis.call('incrby', 'big', 1.7e15) * 10000 > 0 and cjson.decode('17') % 0 ~= 0", ":1")]
    [InlineData("return tonumber('inf') > 5 and tonumber('x') == nil and tonumber(10, 10) .. string.len(10/2)", "101")]
    [InlineData("return table.maxn({[7] = true, x = 1}) .. -'2' .. '3' + 1", "7-24")]
    [InlineData("return table.concat({unpack({1, 4/2, 'c'})}, ',')", "1,2,c")]
    [InlineData("local t = {3, 1, 2, 5, 4} table.sort(t) table.insert(t, 1, table.remove(t)) return table.concat(t)",
        "51234")]
    [InlineData("return table.concat({('key:12:x'):match('^(%a+):(%d+)():')}, ' ')", "key 12 7")]
    [InlineData("return table.concat({('a.b(c(d))'):find('%b()')}, ' ') .. ('a.b'):find('.', 1, true)", "4 92")]
    [InlineData("return (('hello world'):gsub('(%w+) (%w-)d', '%2 %1%%'))", "worl hello%")]
    [InlineData("return (('abc'):gsub('', '-'))", "-a-b-c-")]
    [InlineData("local s = '' for k in ('a,b]c'):gmatch('[^],]+') do s = s .. k end return s", "abc")]
    [InlineData("return bit.tohex(bit.bxor(bit.lshift(1, 31), 255)) .. bit.arshift(-16, 2)", "800000ff-4")]
    [InlineData("""return cjson.encode(cjson.decode(' {"a": [1.5, null, true, "\\u0041/"]} '))""",
        """{"a":[1.5,null,true,"A\/"]}""")]
    [InlineData("return cjson.decode((' '):rep(2e6) .. '[12,\"' .. ('x'):rep(2e6) .. '\"]')[1]", ":12")]
    [InlineData("return #cjson.decode('\"' .. ('x'):rep(2e6) .. '\\\\n\"')", ":2000001")]
    [InlineData("redis.call('set', 'k', 19.99) return redis.call('get', 'k')", "19.99")]
    [InlineData("redis.call('set', 'k', 0.1 + 0.2) return redis.call('get', 'k')", "0.30000000000000004")]
    [InlineData("return cjson.encode({19.99, 1e15, {}, 'a\\0', false})", """[19.99,1e+15,{},"a\u0000",false]""")]
    [InlineData("return cjson.decode(cjson.encode({'\\255'}))[1] == '\\255'", ":1")]
    [InlineData("return redis.sha1hex('')", "da39a3ee5e6b4b0d3255bfef95601890afd80709")]
    [InlineData("return select(2, pcall(redis.call, 'nope'))", "ERR Unknown Redis command called from script")]
    [InlineData("return unpack(setmetatable({}, {__index = type}), 1, 1)", "(nil)")]
    [InlineData("return setmetatable({}, {__index = function(_, k) return k end}).name", "name")]
    [InlineData("return math.max('9', '10', 3) + math.min(1, '-2')", ":8")]
    [InlineData("local t = {1} table.insert(t, '1', 5) return t", "[:5, :1]")]
    [InlineData("return table.remove({7, 8}, '1.5') .. table.concat({1, 2, 3}, 0.0, '2', 3.9)", "7203")]
    [InlineData("return select(1.5, unpack({1, 2}, 2.5)) .. ('ab'):byte(1.9) .. tonumber('1.5', 10)", "2971.5")]
    [InlineData("return string.char(65.5, '66') .. string.format('%.1f', '2')", "AB2.0")]
    [InlineData("return setmetatable({}, {__concat = function(_, right) return right end}) .. 'x'", "x")]
    [InlineData("return {type(cjson.null), cjson.decode('null')}", "[userdata, (nil)]")]
    public void A_script_written_for_Lua_5_1_replies_as_in_Redis(string script, string expected) =>
        RespCluster.Run(1, async cluster => (await cluster.Connect().CallAsync("EVAL", script, 0)).ShouldBe(expected));

    [Theory]
    [InlineData("while true do end", Timeout)]
    [InlineData("while true do pcall(function() while true do end end) end", Timeout)]
    [InlineData("local function f() while true do end end while true do xpcall(f, f) end", Timeout)]
    [InlineData("xpcall(error, function() while true do end end)", Timeout)]
    [InlineData("table.sort({1, 2}, function() while true do end end)", Timeout)]
    [InlineData("string.gsub('a', 'a', function() while true do end end)", Timeout)]
    [InlineData("table.insert({}, -1e15, 1)", Timeout)]
    [InlineData("while true do redis.call('get', KEYS[1]) end", "2000 commands")]
    [InlineData("tostring(setmetatable({}, {__tostring = function() while 1 do pcall(error) end end}))", "too long")]
    [InlineData("local s = 'x' while true do s = s .. s end", "not enough memory")]
    [InlineData("while true do redis.call('append', KEYS[1], 'x') end", "2000 commands")]
    [InlineData("return string.rep('x', 1e9)", "not enough memory")]
    [InlineData("local function f() return 1 + f() end return f()", "not enough memory")]
    [InlineData("local t = setmetatable({}, {__tostring = tostring}) return tostring(t)", "stack overflow")]
    [InlineData("return cjson.decode(string.rep('[', 100000))", "too many nested")]
    [InlineData("return string.rep('a', 40):find(string.rep('a*', 20) .. 'b')", "too many steps")]
    [InlineData("return ('a'):find('[a')", "malformed pattern")]
    [InlineData("local t = {} setmetatable(t, {__call = t}) t()", "attempt to call")]
    [InlineData("for _ in ipairs(setmetatable({}, {__index = function() while 1 do end end})) do end", "too long")]
    [InlineData("local s, t = ('x'):rep(1e6), {} for i = 1, 1e4 do t[i] = s end return t", "memory")]
    [InlineData("local s, t = ('x'):rep(1e6), {} for i = 1, 1e4 do t[i] = s end redis.call(unpack(t))", "memory")]
    [InlineData("local t = {} while true do pcall(function() t = {t, ('x'):rep(99)} end) end", "Script killed")]
    [InlineData("local t = {} for i = 1, 60 do t = {t, t} end return t", "too large")]
    [InlineData("local t = {} for i = 1, 2^14 do t[i] = t end return t", "too large")]
    [InlineData("\u001bLua", "Error compiling")]
    [InlineData("return loadstring('return 1')", Missing)]
    [InlineData("return io.open('/etc/passwd')", Missing)]
    [InlineData("return os.exit()", Missing)]
    [InlineData("return debug.getregistry()", Missing)]
    [InlineData("return dofile('/etc/passwd')", Missing)]
    [InlineData("return require('os')", Missing)]
    [InlineData("return string.dump(type)", "attempt to call")]
    [InlineData("getmetatable(_G).__index = {}", ReadOnly)]
    [InlineData("leak = 1", ReadOnly)]
    [InlineData("redis.call = nil", ReadOnly)]
    [InlineData("rawset(_G, 'leak', 1)", ReadOnly)]
    [InlineData("setmetatable(string, {})", ReadOnly)]
    [InlineData("table.insert(math, 1)", ReadOnly)]
    [InlineData("getmetatable('').__index.rep = nil", "attempt to index")]
    [InlineData("redis.call('config', 'get', '*')", "not allowed from script")]
    [Trait("Tier", "integration")]
    public void A_hostile_script_fails_and_changes_nothing(string script, string error) => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            string reply = await client.CallAsync("EVAL", script, 1, "k");
            reply.ShouldStartWith("-");
            await client.ExpectAsync("EXISTS k => :0");
            reply.ShouldContain(error);
            (await client.CallAsync("EVAL", "return string.rep('', 1e18) .. #('x'):rep(3e6)", 0)).ShouldBe("3000000");
        },
        options: Limits);

    [Fact]
    public void Returning_a_table_that_contains_itself_yields_a_stack_limit_error() =>
        RespCluster.Run(1, async cluster =>
            (await cluster.Connect().CallAsync("EVAL", "local t = {} t[1] = t return t", 0))
                .ShouldContain("[[-ERR reached lua stack limit]]"));

    [Fact]
    public void A_script_that_would_be_slow_to_compile_is_refused() => RespCluster.Run(1, async cluster =>
    {
        string chain = string.Concat(Enumerable.Repeat("a or ", 5000));
        (await cluster.Connect().CallAsync("EVAL", $"local a return {chain} 1", 0)).ShouldContain("at most 4096");
        (await cluster.Connect().CallAsync("EVAL", $"return #'{chain}'", 0)).ShouldBe(":25000");
    });

    [Theory]
    [InlineData("local t = {} for i = 1, 65536 do t[-i] = i end return t[-65536]", ":65536")]
    [InlineData("local t = {} pcall(function() for i = 1, 65537 do t[-i] = i end end)", "at most 65536 keys")]
    [InlineData("local t = {} for i = 1, 2e5 do t[i] = i end return #t", ":200000")]
    [InlineData("return #('x'):rep(24 * 2^17)", ":3145728")]
    public void The_size_limit_on_the_hash_part_of_a_table_spares_arrays_and_strings(string script, string expected) =>
        RespCluster.Run(1, async cluster =>
            (await cluster.Connect().CallAsync("EVAL", script, 0)).ShouldContain(expected));

    [Theory]
    [InlineData(90, ":90")]
    [InlineData(100, "Error compiling")]
    public void The_number_of_operands_in_a_concatenation_is_limited(int count, string expected) =>
        RespCluster.Run(1, async cluster =>
        {
            string chain = string.Join(" .. ", Enumerable.Repeat("'x'", count));
            (await cluster.Connect().CallAsync("EVAL", $"return #({chain})", 0)).ShouldContain(expected);
        });

    // The first attempt gives up on this work, and the script must not be able to notice that.
    [Theory]
    [InlineData("return select(2, pcall(string.find, ('a'):rep(2e5) .. 'b', 'b'))", ":200001")]
    [InlineData("return #select(2, pcall(string.rep, 'x', 3e6))", ":3000000")]
    [InlineData("return tostring(setmetatable({}, {__tostring = function() for i = 1, 2e5 do end return 'x' end}))",
        "x")]
    public void A_long_Lua_operation_that_cannot_yield_still_completes(string script, string expected) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            (await client.CallAsync("EVAL", script, 1, "k")).ShouldBe(expected);
            (await client.CallAsync("EVAL", script, 1, "k")).ShouldBe(expected);
        });

    [Fact]
    public void A_script_leaks_no_interpreter_state_to_the_next_script() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        const string Change = "redis.setresp(3) cjson.encode_max_depth(1) math.randomseed(1) KEYS.x = 1 ARGV.x = 1";
        const string Look = "return {cjson.encode({{1}}), type(redis.call('get', KEYS[1])), KEYS.x or ARGV.x or 0}";
        HashSet<string> numbers = [];
        for (int i = 0; i < 5; i++)
        {
            (await client.CallAsync("EVAL", Change, 0)).ShouldBe("(nil)");
            numbers.Add(await client.CallAsync("EVAL", "return tostring(math.random())", 0)).ShouldBeTrue();
            await client.CallAsync("EVAL", Change, 0);
            (await client.CallAsync("EVAL", Look, 1, "k")).ShouldBe("[[[1]], boolean, :0]");
        }
    });

    [Fact]
    public void A_timed_out_script_leaks_no_interpreter_state_to_the_next_script() => RespCluster.Run(
        1,
        async cluster =>
        {
            const string Change = "redis.setresp(3) cjson.encode_max_depth(1) math.randomseed(1) while 1 do end";
            const string Look = "return {cjson.encode({{1}}), type(redis.call('get', KEYS[1]))}";
            TestClient client = cluster.Connect();
            ScriptEngine engine = cluster.Servers[0].Features.GetRequired<ScriptEngine>();
            LuaState interpreter = GetIdleInterpreter();
            HashSet<string> numbers = [];
            for (int i = 0; i < 3; i++)
            {
                (await client.CallAsync("EVAL", Change, 0)).ShouldContain(Timeout);
                numbers.Add(await client.CallAsync("EVAL", "return tostring(math.random())", 0)).ShouldBeTrue();
                (await client.CallAsync("EVAL", Change, 0)).ShouldContain(Timeout);
                (await client.CallAsync("EVAL", Look, 1, "k")).ShouldBe("[[[1]], boolean]");
            }

            GetIdleInterpreter().ShouldBeSameAs(interpreter);

            LuaState GetIdleInterpreter()
            {
                LuaState state = engine.Rent();
                engine.Return(state);
                return state;
            }
        },
        options: Limits);

    [Fact]
    public void A_huge_unread_script_reply_counts_against_the_buffer_budget() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        client.IsReading = false;
        client.Send("EVAL", "return ('x'):rep(8e6)", 0);
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(100));
        cluster.Servers[0].Buffers.UsedBytes.ShouldBeGreaterThan(7_000_000);
    });
}
