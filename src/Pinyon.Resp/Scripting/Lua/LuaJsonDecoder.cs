using System.Globalization;
using System.Text;
using System.Text.Json;
using static Pinyon.Resp.Scripting.Lua.LuaApi;

namespace Pinyon.Resp.Scripting.Lua;

/// <summary>Implements <c>cjson.decode</c>. Strings are bytes, and need not be valid UTF-8.</summary>
internal static class LuaJsonDecoder
{
    private const int SlotsPerLevel = 4;

    /// <summary>Pushes the value of the JSON text that is the first argument.</summary>
    /// <exception cref="LuaJsonException">The text is invalid, or exceeds a limit.</exception>
    public static void Decode(nint thread, LuaJsonLimits limits)
    {
        var reader = new Utf8JsonReader(GetBytes(thread, 1), new() { MaxDepth = limits.MaxDepth + 1 });
        try
        {
            reader.Read();
            Push(thread, ref reader, limits);
            reader.Read(); // Throws unless only white space follows.
        }
        catch (JsonException)
        {
            long position = reader.BytesConsumed + 1;
            throw new LuaJsonException($"Expected value but found invalid token at character {position}");
        }
    }

    private static void Push(nint thread, ref Utf8JsonReader reader, LuaJsonLimits limits)
    {
        limits.CountValue(reader.ValueSpan.Length);
        switch (reader.TokenType)
        {
            case JsonTokenType.String or JsonTokenType.PropertyName:
                if (reader.ValueIsEscaped) PushUnescaped(thread, reader.ValueSpan);
                else PushBytes(thread, reader.ValueSpan);
                break;
            case JsonTokenType.Number:
                lua_pushnumber(thread, double.Parse(reader.ValueSpan, CultureInfo.InvariantCulture));
                break;
            case JsonTokenType.True or JsonTokenType.False:
                lua_pushboolean(thread, reader.TokenType is JsonTokenType.True ? 1 : 0);
                break;
            case JsonTokenType.Null:
                lua_pushlightuserdata(thread, 0);
                break;
            default:
                PushTable(thread, ref reader, limits);
                break;
        }
    }

    private static void PushTable(nint thread, ref Utf8JsonReader reader, LuaJsonLimits limits)
    {
        int depth = reader.CurrentDepth + 1;
        if (depth > limits.MaxDepth) throw new LuaJsonException($"Found too many nested data structures ({depth})");

        bool isArray = reader.TokenType is JsonTokenType.StartArray;
        LuaJsonLimits.EnsureStack(thread, SlotsPerLevel);
        lua_createtable(thread, 0, 0);
        for (long index = 1; reader.Read() && reader.CurrentDepth == depth; index++)
        {
            Push(thread, ref reader, limits);
            if (isArray)
            {
                lua_rawseti(thread, -2, index);
                continue;
            }

            reader.Read();
            Push(thread, ref reader, limits);
            lua_rawset(thread, -3);
        }
    }

    // The reader has validated the escape sequences, but could unescape only a string that is valid UTF-8.
    private static void PushUnescaped(nint thread, ReadOnlySpan<byte> text)
    {
        byte[] buffer = ByteArrays.Rent(text.Length);
        int length = 0;
        while (text.IndexOf((byte)'\\') is >= 0 and int plain)
        {
            text[..plain].CopyTo(buffer.AsSpan(length));
            text = text[plain..];
            length += plain + TakeEscape(ref text).EncodeToUtf8(buffer.AsSpan(length + plain));
        }

        text.CopyTo(buffer.AsSpan(length));
        PushBytes(thread, buffer.AsSpan(0, length + text.Length));
        ByteArrays.Return(buffer);
    }

    private static Rune TakeEscape(ref ReadOnlySpan<byte> text)
    {
        char first = TakeCodeUnit(ref text);
        if (Rune.TryCreate(first, out Rune rune)) return rune;
        return text.StartsWith("\\u"u8) && Rune.TryCreate(first, TakeCodeUnit(ref text), out rune)
            ? rune
            : throw new LuaJsonException("Expected value but found invalid unicode escape code");
    }

    private static char TakeCodeUnit(ref ReadOnlySpan<byte> text)
    {
        ReadOnlySpan<byte> escape = text[..(text[1] == 'u' ? 6 : 2)];
        text = text[escape.Length..];
        char letter = (char)escape[1];
        return letter switch
        {
            'u' => (char)int.Parse(escape[2..], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
            'b' => '\b',
            'f' => '\f',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            var other => other,
        };
    }
}
