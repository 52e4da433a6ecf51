using System.Globalization;
using System.Text;
using Pinyon.Resp.Codec;
using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>Converts between the values on a script's stack and the Redis protocol, by the rules of Redis.</summary>
internal sealed class LuaValues(LuaState state)
{
    /// <summary>The maximum number of values in a script's reply.</summary>
    public const int MaxReplyValues = 1 << 20;

    private const int MaxDepth = 100;
    private const int SlotsPerLevel = 8;
    private const int StepsPerClockReading = 32;

    private readonly nint _thread = state.Thread;
    private readonly LuaLimiter _limiter = state.Limiter;
    private int _replyValues = 1;
    private int _steps;

    public void PushArguments(CommandArguments arguments, int first, int count)
    {
        lua_createtable(_thread, count, 0);
        for (int i = 0; i < count && !_limiter.IsOverdrawn; i++)
        {
            PushBytes(_thread, arguments[first + i]);
            lua_rawseti(_thread, -2, i + 1);
        }
    }

    /// <summary>Pops and encodes the command that the script has yielded. Returns an error if it is invalid.</summary>
    public string? TakeCommand(RespWriter command, out RespProtocol protocol)
    {
        int count = state.ValueCount - 1;
        protocol = lua_tointegerx(_thread, -count - 1, 0) == 3 ? RespProtocol.Resp3 : RespProtocol.Resp2;
        string? error = count == 0 ? "ERR Please specify at least one argument for this redis lib call" : null;
        command.WriteArrayHeader(count);
        for (int index = -count; index < 0; index++)
        {
            CountStep();
            int type = lua_type(_thread, index);
            if (type == StringType) command.WriteBulkString(GetBytes(_thread, index));
            else if (type == NumberType) command.WriteBulkString(FormatNumber(index));
            else error = "ERR Lua redis lib command arguments must be strings or integers";
        }

        lua_settop(_thread, -count - 2);
        return error;
    }

    /// <summary>Pushes whether a command has succeeded, and its reply.</summary>
    public void PushReply(ReadOnlySpan<byte> reply)
    {
        lua_pushboolean(_thread, reply[0] == '-' ? 0 : 1);
        Push(ref reply);
    }

    /// <summary>Writes the result or the error with which the script has ended.</summary>
    public void WriteResult(RespWriter reply, string sha)
    {
        if (state.ValueCount == 1) Write(reply, depth: 0);
        else reply.WriteError($"{GetText(-2)} script: {sha}, on @user_script:{lua_tointegerx(_thread, -1, 0)}.");
    }

    private static ScriptException ReplyTooLarge() => new("ERR Script killed: its reply is too large");

    private static double ParseDouble(ReadOnlySpan<byte> text) =>
        double.TryParse(text, CultureInfo.InvariantCulture, out double value)
            ? value
            : double.PositiveInfinity * (text[0] == '-' ? -1 : 1);

    // A conversion cannot pause, so it must fail when it takes too long.
    private void CountStep()
    {
        if (++_steps % StepsPerClockReading == 0 && _limiter.HasOverrun) throw ScriptException.Overrun();
    }

    // Counts an element of the reply when its table is measured, so that no table is traversed without being counted.
    private void CountReplyValues(int count)
    {
        _replyValues += count;
        if (_replyValues > MaxReplyValues) throw ReplyTooLarge();
        CountStep();
    }

    private string GetText(int index)
    {
        ReadOnlySpan<byte> bytes = GetBytes(_thread, index);
        return Encoding.UTF8.GetString(bytes[..Math.Min(bytes.Length, ByteBuffer.MaxUncountedBytes)]);
    }

    private string FormatNumber(int index) => lua_isinteger(_thread, index) != 0
        ? $"{lua_tointegerx(_thread, index, 0):D}"
        : LuaNumbers.Format(lua_tonumberx(_thread, index, 0));

    private void Push(ref ReadOnlySpan<byte> rest)
    {
        if (_limiter.IsOverdrawn || lua_checkstack(_thread, SlotsPerLevel) == 0) throw ScriptException.OutOfMemory();
        CountStep();
        char type = (char)rest[0];
        ReadOnlySpan<byte> line = rest[1..rest.IndexOf("\r\n"u8)];
        rest = rest[(line.Length + 3)..];
        _ = RespNumbers.TryParseInt64(line, out long number);
        if (type is '+' or '-' or ',' or '%' or '~')
        {
            lua_createtable(_thread, 0, 1);
            PushBytes(_thread, type switch
            {
                '+' => "ok"u8,
                '-' => "err"u8,
                ',' => "double"u8,
                '%' => "map"u8,
                _ => "set"u8,
            });
            if (type is '+' or '-') PushBytes(_thread, line);
            else if (type is ',') lua_pushnumber(_thread, ParseDouble(line));
            else PushTable(type, number, ref rest);
            lua_rawset(_thread, -3);
        }
        else if (type is ':') lua_pushnumber(_thread, number);
        else if (type is '_') lua_pushnil(_thread);
        else if (type is '#' || number < 0) lua_pushboolean(_thread, line[0] == 't' ? 1 : 0);
        else if (type is '*') PushTable(type, number, ref rest);
        else
        {
            PushBytes(_thread, rest[..(int)number]);
            rest = rest[((int)number + 2)..];
        }
    }

    private void PushTable(char type, long count, ref ReadOnlySpan<byte> rest)
    {
        lua_createtable(_thread, 0, 0);
        for (long i = 1; i <= count; i++)
        {
            if (type is '*') lua_pushinteger(_thread, i);
            else Push(ref rest);
            if (type is '~') lua_pushboolean(_thread, 1);
            else Push(ref rest);
            lua_rawset(_thread, -3);
        }
    }

    // Writes and pops the value at the top of the stack.
    private void Write(RespWriter reply, int depth)
    {
        if (lua_checkstack(_thread, SlotsPerLevel) == 0) throw ReplyTooLarge();
        CountStep();
        int top = lua_gettop(_thread);
        switch (lua_type(_thread, top))
        {
            case StringType:
                reply.WriteBulkString(GetBytes(_thread, top));
                break;
            case NumberType:
                bool isInteger = lua_isinteger(_thread, top) != 0;
                reply.WriteInteger(isInteger ? lua_tointegerx(_thread, top, 0) : (long)lua_tonumberx(_thread, top, 0));
                break;
            case BooleanType when lua_toboolean(_thread, top) != 0:
                reply.WriteInteger(1);
                break;
            case TableType:
                WriteTable(reply, top, depth + 1);
                break;
            default:
                reply.WriteNull();
                break;
        }

        lua_settop(_thread, top - 1);
    }

    private void WriteTable(RespWriter reply, int table, int depth)
    {
        if (depth > MaxDepth) reply.WriteError("ERR reached lua stack limit");
        else if (TryPushField(table, "err"u8, StringType)) reply.WriteError(GetText(-1));
        else if (TryPushField(table, "ok"u8, StringType)) reply.WriteSimpleString(GetText(-1));
        else if (TryPushField(table, "double"u8, NumberType)) WriteDouble(reply);
        else if (TryPushField(table, "big_number"u8, StringType)) WriteBigNumber(reply);
        else if (TryPushField(table, "map"u8, TableType)) WritePairs(reply, isMap: true, depth);
        else if (TryPushField(table, "set"u8, TableType)) WritePairs(reply, isMap: false, depth);
        else
        {
            int count = 0;
            for (; lua_rawgeti(_thread, table, count + 1) != 0; count++)
            {
                CountReplyValues(1);
                lua_settop(_thread, table);
            }

            reply.WriteArrayHeader(count);
            for (int i = 1; i <= count; i++)
            {
                _ = lua_rawgeti(_thread, table, i);
                Write(reply, depth);
            }
        }
    }

    private void WriteDouble(RespWriter reply)
    {
        if (reply.Protocol is RespProtocol.Resp2) reply.WriteBulkString(FormatNumber(-1));
        else reply.WriteRaw(Encoding.ASCII.GetBytes($",{FormatNumber(-1)}\r\n"));
    }

    private void WriteBigNumber(RespWriter reply)
    {
        string digits = GetText(-1).Replace('\r', ' ').Replace('\n', ' ');
        if (reply.Protocol is RespProtocol.Resp2) reply.WriteBulkString(digits);
        else reply.WriteRaw(Encoding.UTF8.GetBytes($"({digits}\r\n"));
    }

    private void WritePairs(RespWriter reply, bool isMap, int depth)
    {
        // The number of values does not bound the time, because lua_next also scans a table's empty slots.
        if (_limiter.HasOverrun) throw ScriptException.Overrun();
        int table = lua_gettop(_thread);
        int count = 0;
        for (lua_pushnil(_thread); lua_next(_thread, table) != 0; lua_settop(_thread, table + 1))
        {
            CountReplyValues(isMap ? 2 : 1);
            count++;
        }

        if (isMap) reply.WriteMapHeader(count);
        else reply.WriteSetHeader(count);
        for (lua_pushnil(_thread); lua_next(_thread, table) != 0; lua_settop(_thread, table + 1))
        {
            lua_pushvalue(_thread, table + 1);
            Write(reply, depth);
            if (isMap) Write(reply, depth);
        }
    }

    private bool TryPushField(int table, ReadOnlySpan<byte> name, int type)
    {
        lua_settop(_thread, table);
        PushBytes(_thread, name);
        return lua_rawget(_thread, table) == type;
    }
}
