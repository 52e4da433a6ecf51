namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for the distributed cache and FusionCache.</summary>
internal static class StoreRows
{
    public static Limit[] All =>
    [
        new()
        {
            Resource = "Backplane messages of other members that subscribers are handling",
            Bound = "{PubSubService.MaxConcurrentMessages}, of {PubSubService.MaxMessageBytes:bytes} each",
            Time = "Until the subscriber returns; FusionCache makes one request for it at most",
            WhenFull = "The publisher receives `busy` and retries later",
            Test = "ChannelsTests.Publish_MoreThanSubscribersHandle_IsBusyUntilTheyAreDone",
        },
        new()
        {
            Resource = "Notifications of sets that a member has missed",
            Bound = "{NotificationRetryQueue.MaxBytes:bytes} for each cache, the latest one of a key",
            Time = "Until all members answer; tried every {NotificationRetryQueue.RetryInterval}",
            WhenFull = "Further ones are not repeated, and that member's old values stay until they expire",
            Test = "UnconfirmedSetsTests.Sets_BeyondTheLimit_AreNotKept",
        },
        new()
        {
            Resource = "Locks of FusionCache",
            Bound = "One entry each, in the memory of their group",
            Time = "{ClusterLock.LockTimeToLive} without a renewal; by default "
                + "{PinyonFusionCacheBuilderExtensions.DefaultMaxLockTime} in all",
            WhenFull = "A lock may be evicted, and its factory then runs twice",
            Test = "ClusterLockerTests.Lock_ThatIsNeverReleased_IsRenewedUntilItsLimit",
        },
        new()
        {
            Resource = "Pool threads that are added for blocked callers of synchronous methods",
            Bound = "{SpareThread.MaxSpareThreads}, within the pool's maximum",
            Time = "The time limit of the call, and {BlockingCall.TimeoutMargin}",
            WhenFull = "The pool grows at its own pace",
            Test = "StarvedPoolTests.SpareThreads_MoreThanTheLimit_RaiseTheMinimumNoFurther",
        },
    ];
}
