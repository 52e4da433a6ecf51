namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the Redis protocol's data commands and transactions.</summary>
internal static class RespCommandRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Commands and keys of one `MULTI`",
            Bound = "One of each for every {RespOptions.BytesPerTransactionKey:bytes} of {--max-body}, but at least "
                + "{RespOptions.MinTransactionKeys} and at most {PeerTransaction.MaxKeys}; together the size of one "
                + "command",
            WhenFull = "The command gets an error, and `EXEC` answers `EXECABORT`",
            Test = "TransactionCommandTests.Multi_BeyondItsLimits_IsAbortedAndFreesItsMemory",
        },
        new()
        {
            Resource = "Running Lua scripts",
            Bound = "{ScriptEngine.MaxRunning} long scripts at once; {LuaState.UnreservedBytes:bytes} for each, and "
                + "together half as much as the buffers of Redis clients, at least {RespOptions.MinScriptBytes:bytes}; "
                + "{LuaValues.MaxReplyValues} values in a reply; {LuaState.MaxPatternSteps} steps in a pattern search"
                + "; {LuaState.MaxHashedKeys} keys of a table besides its sequence",
            Time = "{RespOptions.DefaultScriptTimeout}, or up to {ScriptExecutor.MaxTimeouts} times as long "
                + "for a script that keeps sending separate writes",
            WhenFull = "The script gets an error. A further long script waits for up to "
                + "{RespOptions.DefaultScriptTimeout}, and then gets `TRYAGAIN`",
            Test = "SandboxTests.HostileScript_Fails_AndChangesNothing",
        },
        new()
        {
            Resource = "Scripts and `EXEC` calls that are not atomic, for which an owner retains expired keys",
            Bound = "{ExpirationHoldTable.MaxHolds}",
            Time = "{ExpirationHoldTable.MaxDuration}",
            WhenFull = "The keys of the oldest call can expire before it ends",
            Test = "ExpirationHoldTests.Hold_ThatIsNeverEnded_EndsAtALimit",
        },
        new()
        {
            Resource = "Loaded Lua scripts",
            Bound = "{Script.MaxBytes:bytes} and {Script.MaxJumps} keywords such as `or` each, "
                + "and together a quarter of the memory for running scripts",
            WhenFull = "The oldest scripts are removed, and `EVALSHA` answers `NOSCRIPT` if no member has them",
            Test = "ScriptCommandTests.ScriptCache_WhenFull_DropsTheOldestScripts",
        },
        new()
        {
            Resource = "Keys that one connection watches",
            Bound = "As many as one `MULTI` can have, and at most {MultiState.MaxWatchedKeys}",
            WhenFull = "`WATCH` gets an error, and the next `EXEC` runs nothing",
            Test = "TransactionCommandTests.Watch_BeyondTheLimit_FailsAndAbortsTheNextExec",
        },
        new()
        {
            Resource = "Attempts of a command whose keys have several owners or an embedded owner",
            Bound = "{SnapshotExecutor.MaxAttempts}",
            WhenFull = "The command gets `TRYAGAIN`, and changes nothing",
            Test = "RespProcedureTests.Incr_OfAKeyThatAlwaysChanges_GivesUp",
        },
        new()
        {
            Resource = "Items that a negative count of `SRANDMEMBER`, `HRANDFIELD` or `ZRANDMEMBER` asks for",
            Bound = "{RandomCount.MaxRepeatedItems}",
            WhenFull = "The command gets an error",
            Test = "SetCommandTests.RandomMembers_AreDistinctUnlessTheCountIsNegative",
        },
        new()
        {
            Resource = "Reply to `KEYS`",
            Bound = "A quarter of the memory for buffers",
            WhenFull = "The command gets an error that recommends `SCAN`",
            Test = "ScanCommandTests.Keys_BeyondTheLimits_AreRefused",
        },
    ];
}
