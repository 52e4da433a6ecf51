using System.Buffers;
using System.Globalization;
using System.Text;
using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>
/// Implements <c>cjson.encode</c>. Strings must come out as in Redis, which <c>Utf8JsonWriter</c> cannot do:
/// it escapes other characters, and replaces bytes that are not UTF-8.
/// </summary>
internal sealed class LuaJsonEncoder(nint thread, LuaJsonLimits limits, bool allowsInvalidNumbers)
{
    private const int SlotsPerLevel = 4;
    private const int MaxNumberBytes = 32;
    private const int MaxDenseLength = 10;

    private static readonly SearchValues<byte> Escaped =
        SearchValues.Create([.. Enumerable.Range(0, 32).Select(static code => (byte)code), .. "\"\\/\x7f"u8]);

    private readonly ByteWriter _output = new();

    /// <summary>Pushes the JSON text of the first argument. The third argument allows NaN and infinity.</summary>
    /// <exception cref="LuaJsonException">The value has no JSON form, or exceeds a limit.</exception>
    public static void Encode(nint thread, LuaJsonLimits limits)
    {
        var encoder = new LuaJsonEncoder(thread, limits, allowsInvalidNumbers: lua_toboolean(thread, 3) != 0);
        encoder.WriteValue(index: 1, depth: 1);
        PushBytes(thread, encoder._output.WrittenSpan);
    }

    private void Write(ReadOnlySpan<byte> bytes)
    {
        // The buffer doubles, and its contents finally become a Lua string.
        if (bytes.Length > _output.FreeCapacity) limits.Reserve(4L * (_output.Capacity + bytes.Length));
        bytes.CopyTo(_output.GetSpan(bytes.Length));
        _output.Advance(bytes.Length);
    }

    private void WriteValue(int index, int depth)
    {
        limits.CountValue();
        switch (lua_type(thread, index))
        {
            case StringType:
                WriteString(GetBytes(thread, index));
                break;
            case NumberType:
                WriteNumber(lua_tonumberx(thread, index, 0));
                break;
            case BooleanType:
                Write(lua_toboolean(thread, index) != 0 ? "true"u8 : "false"u8);
                break;
            case NilType or LightUserdataType:
                Write("null"u8);
                break;
            case TableType:
                WriteTable(index, depth);
                break;
            default:
                throw new LuaJsonException("Cannot serialise function: type not supported");
        }
    }

    private void WriteString(ReadOnlySpan<byte> text)
    {
        Write("\""u8);
        while (text.IndexOfAny(Escaped) is >= 0 and int plain)
        {
            limits.CountValue();
            Write(text[..plain]);
            byte character = text[plain];
            int shortForm = "\"\\/\b\f\n\r\t"u8.IndexOf(character);
            if (shortForm >= 0) Write([(byte)'\\', "\"\\/bfnrt"u8[shortForm]]);
            else Write(Encoding.ASCII.GetBytes($"\\u{character:x4}"));
            text = text[(plain + 1)..];
        }

        Write(text);
        Write("\""u8);
    }

    private void WriteNumber(double number)
    {
        Span<byte> text = stackalloc byte[MaxNumberBytes];
        int length;
        if (number == (int)number && !double.IsNegative(number))
        {
            ((int)number).TryFormat(text, out length, provider: CultureInfo.InvariantCulture);
        }
        else if (double.IsFinite(number))
        {
            number.TryFormat(text, out length, "g14", CultureInfo.InvariantCulture);
        }
        else
        {
            if (!allowsInvalidNumbers) throw new LuaJsonException("Cannot serialise number: must not be NaN or Inf");
            length = Encoding.ASCII.GetBytes(LuaNumbers.Format(number), text);
        }

        Write(text[..length]);
    }

    private void WriteTable(int table, int depth)
    {
        if (depth > limits.MaxDepth) throw new LuaJsonException($"Cannot serialise, excessive nesting ({depth})");

        int top = lua_gettop(thread);
        LuaJsonLimits.EnsureStack(thread, SlotsPerLevel);
        long length = GetArrayLength(table);
        if (length > 0) WriteArray(table, length, depth);
        else WriteObject(table, depth);
        lua_settop(thread, top);
    }

    // Returns the highest index of a table whose keys are all positive integers, and otherwise 0.
    private long GetArrayLength(int table)
    {
        int top = lua_gettop(thread);
        long length = 0;
        long count = 0;
        for (lua_pushnil(thread); lua_next(thread, table) != 0; lua_settop(thread, top + 1))
        {
            limits.CountValue();
            long key = lua_isinteger(thread, -2) != 0 ? lua_tointegerx(thread, -2, 0) : 0;
            if (key < 1)
            {
                lua_settop(thread, top);
                return 0;
            }

            length = Math.Max(length, key);
            count++;
        }

        bool isSparse = length > MaxDenseLength && length > 2 * count;
        return isSparse ? throw new LuaJsonException("Cannot serialise table: excessively sparse array") : length;
    }

    private void WriteArray(int table, long length, int depth)
    {
        int element = lua_gettop(thread) + 1;
        for (long i = 1; i <= length; i++)
        {
            Write(i == 1 ? "["u8 : ","u8);
            _ = lua_rawgeti(thread, table, i);
            WriteValue(element, depth + 1);
            lua_settop(thread, element - 1);
        }

        Write("]"u8);
    }

    // Sorts the keys like the sandbox's pairs, so that every interpreter produces the same text.
    private void WriteObject(int table, int depth)
    {
        List<int> keys = [];
        for (lua_pushnil(thread); lua_next(thread, table) != 0; lua_pushvalue(thread, -1))
        {
            lua_settop(thread, -2);
            if (lua_type(thread, -1) is not (StringType or NumberType))
            {
                throw new LuaJsonException("Cannot serialise table: table key must be a number or string");
            }

            limits.CountValue(lua_type(thread, -1) is StringType ? GetBytes(thread, -1).Length : 0);
            keys.Add(lua_gettop(thread));
            LuaJsonLimits.EnsureStack(thread, SlotsPerLevel);
        }

        keys.Sort(CompareKeys);
        int value = lua_gettop(thread) + 1;
        Write("{"u8);
        foreach (int key in keys)
        {
            if (key != keys[0]) Write(","u8);
            WriteKey(key);
            lua_pushvalue(thread, key);
            _ = lua_rawget(thread, table);
            WriteValue(value, depth + 1);
            lua_settop(thread, value - 1);
        }

        Write("}"u8);
    }

    private void WriteKey(int index)
    {
        bool isNumber = lua_type(thread, index) is NumberType;
        if (isNumber) Write("\""u8);
        WriteValue(index, depth: 0);
        Write(isNumber ? "\":"u8 : ":"u8);
    }

    private int CompareKeys(int left, int right)
    {
        int byType = lua_type(thread, left) - lua_type(thread, right);
        if (byType != 0) return byType;
        return lua_type(thread, left) is StringType
            ? GetBytes(thread, left).SequenceCompareTo(GetBytes(thread, right))
            : lua_tonumberx(thread, left, 0).CompareTo(lua_tonumberx(thread, right, 0));
    }
}
