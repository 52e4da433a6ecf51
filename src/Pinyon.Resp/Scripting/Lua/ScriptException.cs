namespace Pinyon.Resp.Scripting.Lua;

/// <summary>Ends a script. The message is the error reply.</summary>
internal sealed class ScriptException(string message) : Exception(message)
{
    public static ScriptException OutOfMemory() => new("ERR Script killed: not enough memory");
}
