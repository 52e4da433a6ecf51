namespace Pinyon.Resp.Scripting.Lua;

/// <summary>The reason why a script has stopped running.</summary>
internal enum LuaStep
{
    /// <summary>The script has used up its time slice.</summary>
    Paused,

    /// <summary>The script waits for the reply to a command.</summary>
    Called,

    /// <summary>The script has returned or failed.</summary>
    Ended,
}
