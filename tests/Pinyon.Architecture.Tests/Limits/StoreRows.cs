namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the distributed cache and FusionCache.</summary>
internal static class StoreRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Backplane messages from other members that subscribers are handling",
            Bound = "{PubSubService.MaxConcurrentMessages} messages of up to {PubSubService.MaxMessageBytes:bytes} "
                + "each",
            Time = "Until the subscriber returns; FusionCache makes at most one request for each message",
            WhenFull = "The publisher receives `Busy` and retries later",
            Test = "PubSubServiceTests.A_publish_fails_as_busy_while_subscribers_are_at_the_concurrency_limit",
        },
        new()
        {
            Topic = LimitTopic.DotNet,
            Resource = "FusionCache notifications that a member has missed",
            Bound = "{NotificationRetryQueue.MaxBytes:bytes} for each cache",
            Time = "They are retried every {NotificationRetryQueue.RetryInterval}",
            WhenFull = "Further notifications are not retried, so the member that missed them serves old values until "
                + "they expire",
            Test = "NotificationRetryQueueTests.Notifications_beyond_the_byte_limit_are_dropped",
        },
        new()
        {
            Topic = LimitTopic.DotNet,
            Resource = "FusionCache distributed locks",
            Bound = "One cache entry for each lock, within the group's memory",
            Time = "By default a lock lasts up to {PinyonFusionCacheBuilderExtensions.DefaultMaxLockTime}, or "
                + "{ClusterLock.LockTimeToLive} if its holder fails",
            WhenFull = "A lock can be evicted, in which case its factory can run twice",
            Test = "ClusterLockerTests.An_unreleased_lock_is_renewed_until_its_maximum_duration",
        },
        new()
        {
            Resource = "State objects of finished writes, kept for reuse",
            Bound = "{WriteSequence.MaxPooledSequences} and one per thread, each with space for at most "
                + "{WriteSequence.MaxPooledKeys} keys",
            WhenFull = "Further objects are left to the garbage collector",
            Test = "LocalAccessTests.The_pool_retains_a_limited_number_of_write_sequences_after_a_burst",
        },
        new()
        {
            Resource = "Thread pool threads that are added for callers blocked in synchronous methods",
            Bound = "{SpareThread.MaxSpareThreads}, within the thread pool's maximum",
            Time = "The call's timeout plus {BlockingCall.TimeoutMargin}",
            WhenFull = "The thread pool grows at its normal rate",
            Test = "StarvedPoolTests.Spare_threads_raise_the_thread_pool_minimum_only_up_to_a_limit",
        },
    ];
}
