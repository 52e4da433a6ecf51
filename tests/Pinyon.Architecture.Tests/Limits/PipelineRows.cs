namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for Redis commands that wait for other members or clients.</summary>
internal static class PipelineRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Commands of one connection that are forwarded together",
            Bound = "{Pipeline.MaxKeys} keys and {Pipeline.MaxCommandBytes:bytes}, or one larger command; "
                + "{Pipeline.MaxUnreservedKeys} keys while a quarter of the buffer memory is in use",
            Time = "The request timeout for each round trip",
            WhenFull = "Further commands wait",
            Test = "PipelineTests.A_long_pipeline_is_batched_into_few_round_trips_between_nodes",
        },
        new()
        {
            Resource = "Values that one connection reads ahead of its replies",
            Bound = "{Pipeline.MaxValueBytes:bytes}; {Pipeline.MaxUnreservedValueBytes:bytes} while a quarter of the "
                + "buffer memory is in use",
            WhenFull = "Further values are read, or streamed, when the client has read the earlier replies",
            Test = "LargeReplyTests.Pipelined_GETs_stop_fetching_values_while_the_client_does_not_read",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Values that one `MGET` reads atomically, which it does only within a slot",
            Bound = "{SplitRead.MaxAtomicBytes:bytes}",
            WhenFull = "The values are read and streamed one by one",
            Test = "LargeReplyTests.MGET_returns_large_values_of_one_slot_intact_and_frees_its_buffers",
        },
        new()
        {
            Resource = "Keys of one command in several slots that are forwarded together",
            Bound = "{SplitCommand.MaxKeysPerStep}",
            WhenFull = "The command runs in several steps",
            Test = "SplitCommandTests.Commands_with_thousands_of_keys_process_every_key",
        },
        new()
        {
            Resource = "Wait of a `GET` for another client's `SET`",
            Bound = "Counted among the callers that wait for another caller's lease",
            Time = "The group's `StampedeTimeout`, for all pipelined commands together",
            WhenFull = "The `GET` returns nil",
            Test = "StampedeTests.GETs_of_keys_that_are_never_set_wait_for_one_timeout_in_total",
        },
        new()
        {
            Resource = "Load leases that one connection tracks by key",
            Bound = "{StampedeGuard.MaxTrackedLeases}",
            WhenFull = "The connection's `GET`s do not wait until its further leases have expired",
            Test = "StampedeTests.GET_does_not_wait_for_its_own_lease_after_lease_tracking_overflows",
        },
    ];
}
