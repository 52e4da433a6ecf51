namespace Pinyon.Resp.Scripting.Lua;

/// <summary>Ends a script. The message is the error reply.</summary>
internal sealed class ScriptException(string message) : Exception(message)
{
    public static ScriptException OutOfMemory() => new("ERR Script killed: not enough memory");

    public static ScriptException Overrun() =>
        new("ERR Script killed: a metamethod, a library call or the conversion of a value ran for too long");

    public static ScriptException CallbackFailed(Exception cause) =>
        new($"ERR Script killed by an error in the server: {cause.Message.ReplaceLineEndings(" ")}");

    public static ScriptException TableTooLarge() =>
        new($"ERR Script killed: a table can have at most {LuaLimiter.MaxHashedKeys} keys besides 1, 2, 3 and so on");
}
