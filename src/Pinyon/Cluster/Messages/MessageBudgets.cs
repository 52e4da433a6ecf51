using Pinyon.Diagnostics;

namespace Pinyon.Messages;

/// <summary>
/// The message budgets of a process, which limit the memory used by large messages between members. Each stage of a
/// request has a separate budget, to prevent deadlocks.
/// </summary>
internal sealed class MessageBudgets
{
    // A message can wait for budget on one node while it holds budget on another. With a single budget, two nodes could
    // therefore deadlock. Instead there are four, and a request acquires them in a fixed order:
    //
    //   owner                 replica             owner            calling node
    //   requests received ──► urgent requests ──► replies sent ──► replies received
    //
    // A request acquires each budget at most once, from left to right. A holder of the last budget never waits for
    // another member: it releases its bytes when the reply has been passed to the caller, or when a client of this node
    // has read it. So the waits cannot form a cycle. Sending a request needs no budget, because its values stay in the
    // caller's memory. Borrowing from the parent adds no wait between stages, because an empty budget always admits one
    // message. That message can have any size, so the limits are not exact.
    //
    // A large value arrives in chunks, and only its unread part counts against the budget for received replies. If the
    // caller needs the whole value in memory, the value's length is reserved in the reassembly budget, which comes last
    // in the order.

    private const int Count = 4;

    /// <summary>Creates the budgets.</summary>
    /// <param name="bytes">
    /// The total size of the four request and reply budgets. Each gets a quarter, and <see cref="Reassembly"/> gets an
    /// additional quarter.
    /// </param>
    /// <param name="time">The clock for timeouts.</param>
    /// <param name="parent">The budget of which these budgets are parts, or null.</param>
    public MessageBudgets(long bytes, TimeProvider time, MemoryBudget? parent = null)
    {
        Parent = parent;
        UrgentRequests = CreateStage();
        RequestsReceived = CreateStage();
        RepliesSent = CreateStage();
        RepliesReceived = CreateStage();
        Reassembly = CreateStage();

        MemoryBudget CreateStage() => new(bytes / Count, time, parent);
    }

    /// <summary>
    /// Budgets without a limit, for transports that do not buffer messages and for messages that must never wait.
    /// </summary>
    public static MessageBudgets Unbounded { get; } = new(long.MaxValue, TimeProvider.System);

    /// <summary>The budget that these budgets share with the node's front ends, or null.</summary>
    public MemoryBudget? Parent { get; }

    /// <summary>
    /// The memory budget for the large requests of other members for which ordinary requests wait, such as replication.
    /// </summary>
    public MemoryBudget UrgentRequests { get; }

    /// <summary>
    /// The memory budget for large requests from other members. A request reserves its bytes as soon as its length is
    /// known, and releases them when it has been executed.
    /// </summary>
    public MemoryBudget RequestsReceived { get; }

    /// <summary>
    /// The memory budget for large replies to other members. A reply reserves its bytes before the values are copied
    /// into it, and releases them when it has been sent.
    /// </summary>
    public MemoryBudget RepliesSent { get; }

    /// <summary>
    /// The memory budget for large replies from other members. A reply reserves its bytes as soon as its length is
    /// known, and releases them when it is passed to the caller.
    /// </summary>
    public MemoryBudget RepliesReceived { get; }

    /// <summary>
    /// The memory budget for assembling a large value from the chunks that another member sends. The value's bytes stay
    /// reserved until the value is returned to the local caller.
    /// </summary>
    public MemoryBudget Reassembly { get; }

    public MessageStatistics Statistics => new()
    {
        UrgentRequests = UrgentRequests.Statistics,
        RequestsReceived = RequestsReceived.Statistics,
        RepliesSent = RepliesSent.Statistics,
        RepliesReceived = RepliesReceived.Statistics,
    };
}
