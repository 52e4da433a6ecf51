namespace Pinyon.Resp.Scripting;

/// <summary>The result of a script's attempt at the owner of its keys. It is sent between members.</summary>
internal enum ScriptOutcome : byte
{
    Completed,

    /// <summary>The script is too long or too large, or its keys have several owners. Nothing was written.</summary>
    NeedsSnapshot,

    /// <summary>The script needs more than its declared keys. Nothing was written.</summary>
    NeedsRouting,

    /// <summary>A long script has locked one of the keys. The script has not started.</summary>
    Locked,

    /// <summary>Only the clock has ended the time slice, perhaps after a preemption. Nothing was written.</summary>
    OutOfTime,
}
