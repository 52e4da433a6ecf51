namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the server commands and cluster mode of the Redis port.</summary>
internal static class RespServerRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "The slow log",
            Bound = "{SlowLog.DefaultCapacity} commands, or up to {SlowLog.MaxCapacity} with `slowlog-max-len`; "
                + "{SlowLog.MaxArguments} arguments of {SlowLog.MaxArgumentBytes} bytes for each",
            WhenFull = "The oldest command is dropped, and arguments are shortened",
            Test = "LatencyCommandTests.The_slow_log_keeps_the_newest_commands_and_truncates_their_arguments",
        },
        new()
        {
            Resource = "Arguments of `CONFIG`",
            Bound = "{ConfigCommands.MaxPatterns} patterns; {ConfigCommands.MaxValueBytes} bytes for a value",
            WhenFull = "The command gets an error",
            Test = "ConfigCommandTests.CONFIG_rejects_too_many_patterns_and_oversized_values",
        },
        new()
        {
            Resource = "Requests to other members for `CLUSTER SLOTS` and its relatives",
            Bound = "One ping of each member every {ClientAddressDirectory.RefreshInterval}, and one report every "
                + "{ClusterPortLookup.Lifetime}, or every {ClusterPortLookup.RetryDelay} while a member is joining",
            Time = "{ClientAddressDirectory.RefreshTimeout}",
            WhenFull = "The command uses the addresses that the node already knows",
            Test = "ClusterModeTests.CLUSTER_SLOTS_replies_promptly_and_omits_a_frozen_member",
        },
    ];
}
