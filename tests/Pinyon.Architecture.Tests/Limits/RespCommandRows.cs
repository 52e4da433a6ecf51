namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the Redis protocol's data commands and transactions.</summary>
internal static class RespCommandRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Commands and keys of one `MULTI`",
            Bound = "One for every {RespOptions.BytesPerTransactionKey:bytes} of `--max-body`, from "
                + "{RespOptions.MinTransactionKeys} to {PeerProcedure.MaxKeys}. All commands together must fit in "
                + "`--max-body`",
            WhenFull = "The command gets an error, and `EXEC` answers `EXECABORT`",
            Test = "TransactionCommandTests.A_transaction_that_exceeds_its_limits_aborts_and_frees_its_memory",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "One run of a Lua script",
            Bound = "{LuaValues.MaxReplyValues} values in the reply, {LuaState.MaxPatternSteps} steps in a pattern "
                + "search, and {LuaState.MaxHashedKeys} non-array keys in a table",
            Time = "It may take {RespOptions.DefaultScriptTimeout}, or up to {ScriptDriver.MaxTimeouts} times as long "
                + "if it uses undeclared keys and keeps writing",
            WhenFull = "The script gets an error",
            Test = "SandboxTests.A_hostile_script_fails_and_changes_nothing",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "All running Lua scripts",
            Bound = "{ScriptEngine.MaxRunning} long-running scripts, or a quarter as many from read-only clients. "
                + "Beyond {LuaState.UnreservedBytes:bytes} each, scripts share half the size of the buffer memory, at "
                + "least {RespOptions.MinScriptBytes:bytes}",
            WhenFull = "A further long script waits for up to {RespOptions.DefaultScriptTimeout}, and then gets "
                + "`TRYAGAIN`. A script without memory fails",
            Test = "ScriptCommandTests.A_long_script_gets_TRYAGAIN_when_the_concurrency_limit_is_reached",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Locks and uncommitted writes of all transactions",
            Bound = "One and a half times the default of `--max-body`",
            Time = "They are dropped when the client's node has been silent for {TransactionParticipant.LeaseDuration}",
            WhenFull = "The transaction restarts. If it is too large by itself, `EXEC` fails, and a script runs "
                + "without rollback",
            Test = "IsolationTests.An_oversized_transaction_applies_nothing_and_frees_its_buffers",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Undeclared keys and published messages of one script",
            Bound = "{ScriptDriver.MaxUndeclaredKeys} keys and {ScriptDriver.MaxDeferredBytes:bytes}",
            WhenFull = "The script restarts and runs without rollback. Above the key limit, readers can see a part of "
                + "its writes",
            Test = "IsolationTests.A_tag_purge_script_orphans_no_key_during_concurrent_writes_and_a_join",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Loaded Lua scripts",
            Bound = "{Script.MaxBytes:bytes} and {Script.MaxJumps} keywords such as `or` each, "
                + "and together a quarter of the memory for running scripts",
            WhenFull = "The oldest scripts are removed, and `EVALSHA` answers `NOSCRIPT` if no member has them",
            Test = "ScriptCommandTests.A_full_script_cache_evicts_the_oldest_scripts",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Keys that one connection watches",
            Bound = "As many as one `MULTI` can have, and at most {MultiState.MaxWatchedKeys}",
            WhenFull = "`WATCH` gets an error, and the next `EXEC` runs nothing",
            Test = "TransactionCommandTests.Watching_too_many_keys_fails_and_aborts_the_next_EXEC",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Waiting for a key that a transaction has locked",
            Bound = "About {TransactionLockManager.DefaultTimeout}, or {TransactionCoordinator.Timeout} for another transaction",
            WhenFull = "The request fails as busy (`TRYAGAIN`), and changes nothing",
            Test = "IsolationTests.Requests_that_are_blocked_by_an_endless_script_time_out",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Items that a negative count of `SRANDMEMBER`, `HRANDFIELD` or `ZRANDMEMBER` asks for",
            Bound = "{RandomCount.MaxRepeatedItems}",
            WhenFull = "The command gets an error",
            Test = "SetCommandTests.SRANDMEMBER_returns_distinct_members_unless_the_count_is_negative",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Reply to `KEYS`",
            Bound = "A quarter of the buffer memory",
            WhenFull = "The command gets an error that recommends `SCAN`",
            Test = "ScanCommandTests.KEYS_refuses_an_oversized_result_or_an_overlong_pattern",
        },
    ];
}
