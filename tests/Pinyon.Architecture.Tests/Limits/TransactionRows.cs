namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The rows of <see cref="LimitTable"/> for transactions.</summary>
internal static class TransactionRows
{
    public static Limit[] All =>
    [
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Result of one transaction, and the bytes that it reads from one value",
            Bound = "64 MB plus 64 KB, or less in a small container",
            WhenFull = "The caller gets an error instead of the result. The transaction's writes stay",
            Test = "ProcedureRoutingTests.A_transaction_that_exceeds_the_message_budget_reports_whether_it_ran",
        },
        new()
        {
            Topic = LimitTopic.Redis,
            Resource = "Memory for running commands on collections",
            Bound = "Half of the working memory, at most {MemoryPlan.MaxCollectionHeapBytes:bytes}",
            WhenFull = "A large command waits for the previous one. If it needs more, it fails and changes nothing",
            Test = "CollectionHeapTests.An_edit_that_touches_all_of_a_large_list_is_refused_and_changes_nothing",
        },
        new()
        {
            Topic = LimitTopic.Http,
            Resource = "Size of a Redis collection that REST or a dump imports or exports",
            Bound = "A third of the working memory for an import, and half for an export",
            WhenFull = "The request fails with 413. `pinyon dump` and `pinyon load` skip the collection and report it",
            Test = "CollectionImportTests.Importing_a_collection_above_the_limit_fails_as_TooLarge",
        },
        new()
        {
            Topic = LimitTopic.Transactions,
            Resource = "Missing keys under `WATCH` in a group",
            Bound = "65,536, or less in a small container",
            WhenFull = "The key that was watched first counts as changed",
            Test = "ProcedureViewTests.The_oldest_change_stamp_is_invalidated_when_the_limit_is_exceeded",
        },
        new()
        {
            Resource = "Schedule of the hashes whose fields expire",
            Bound = "{MemoryPlan.MaxQueueBytes:bytes}, or less in a small container",
            WhenFull = "A background scan finds the other hashes, so their expired fields are freed later",
            Test = "FieldExpirationTests.A_scan_expires_hashes_that_overflow_the_expiration_queue",
        },
    ];
}
