namespace Pinyon.Tests.Membership;

/// <summary>The conformance tests that every membership provider must pass.</summary>
/// <remarks>Members are compared by name, because some providers know nothing else about them.</remarks>
public abstract class MembershipTests
{
    protected static readonly Member A = new("a", "a.test:7946");
    protected static readonly Member B = new("b", "b.test:7946");
    protected static readonly Member C = new("c", "c.test:7946");

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan JoinTimeout = TimeSpan.FromSeconds(5);

    protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Starts a provider for the node <see cref="A"/> that has found the given members.</summary>
    protected abstract Task<IMembershipProvider> StartAsync(params Member[] members);

    /// <summary>Makes other members join and leave until the given members remain.</summary>
    /// <returns>False if the provider's members never change.</returns>
    protected abstract Task<bool> TryChangeAsync(IMembershipProvider source, params Member[] members);

    /// <summary>Starts a provider for the node <see cref="A"/> whose discovery has not responded yet.</summary>
    /// <returns>Null if the provider uses no discovery.</returns>
    protected virtual IMembershipProvider? StartUnanswered() => null;

    /// <summary>Makes discovery fail briefly or omit live members.</summary>
    /// <returns>False if the provider uses no discovery.</returns>
    protected virtual Task<bool> TryFailAsync(IMembershipProvider source) => Task.FromResult(false);

    /// <summary>Advances the time, if the provider uses a test clock.</summary>
    protected virtual void Pass(TimeSpan time)
    {
    }

    [Fact]
    public async Task An_unanswered_provider_lists_only_the_local_node_and_joins_after_the_timeout()
    {
        if (StartUnanswered() is not { } source) return;
        NamesOf(source.Current).ShouldBe("a");
        if (source is not IJoinableMembershipProvider joined) return;
        Task join = joined.JoinAsync(Cancellation);
        join.IsCompleted.ShouldBeFalse();

        Pass(JoinTimeout);

        await join.WaitAsync(WaitTimeout, Cancellation);
        NamesOf(source.Current).ShouldBe("a");
    }

    [Fact]
    public async Task A_watch_yields_the_current_snapshot_first()
    {
        IMembershipProvider source = await StartAsync(B, A);
        await using IAsyncEnumerator<MembershipSnapshot> watch = Watch(source);

        (await watch.MoveNextAsync()).ShouldBeTrue();

        watch.Current.ShouldBeSameAs(source.Current);
        NamesOf(watch.Current).ShouldBe("a b");
    }

    [Fact]
    public async Task A_watch_yields_each_join_and_leave_in_order()
    {
        IMembershipProvider source = await StartAsync(A);
        await using IAsyncEnumerator<MembershipSnapshot> watch = Watch(source);
        await watch.MoveNextAsync();
        MembershipSnapshot first = watch.Current;
        string names = NamesOf(first);
        Member[][] steps = [[A, B], [A, B, C], [A, C]];
        foreach (Member[] step in steps)
        {
            ValueTask<bool> next = watch.MoveNextAsync();
            if (!await TryChangeAsync(source, step))
            {
                (await next).ShouldBeFalse("it says that nothing will change any more");
                return;
            }

            (await next).ShouldBeTrue();
            while (NamesOf(watch.Current) == names) await watch.MoveNextAsync();   // only a state has changed
            names = NamesOf(watch.Current);
            names.ShouldBe(string.Join(' ', step.Select(member => member.Name)));
        }

        NamesOf(first).ShouldBe("a", "a snapshot never changes");
    }

    [Fact]
    public async Task Two_concurrent_watchers_are_both_notified_of_a_change()
    {
        IMembershipProvider source = await StartAsync(A, B);
        await using IAsyncEnumerator<MembershipSnapshot> one = Watch(source);
        await using IAsyncEnumerator<MembershipSnapshot> other = Watch(source);
        await one.MoveNextAsync();
        await other.MoveNextAsync();
        Task<bool>[] next = [one.MoveNextAsync().AsTask(), other.MoveNextAsync().AsTask()];
        if (!await TryChangeAsync(source, A, B, C)) return;

        (await next[0]).ShouldBeTrue();
        (await next[1]).ShouldBeTrue();
        NamesOf(one.Current).ShouldBe("a b c");
        other.Current.ShouldBeSameAs(one.Current);
    }

    [Fact]
    public async Task A_failed_or_incomplete_discovery_removes_no_member()
    {
        IMembershipProvider source = await StartAsync(A, B);
        if (!await TryFailAsync(source)) return;

        NamesOf(source.Current).ShouldBe("a b");
        await TryChangeAsync(source, A, B, C);
        await SeesAsync(source, A, B, C);
    }

    [Fact]
    public async Task Only_the_other_members_remain_owners_after_the_local_node_leaves()
    {
        if (await StartAsync(A, B) is not IJoinableMembershipProvider source) return;

        Task leave = source.LeaveAsync();
        Pass(JoinTimeout);
        await leave.WaitAsync(WaitTimeout, Cancellation);

        NamesOf(source.Current).ShouldBe("b");
    }

    [Fact]
    public async Task A_cancelled_watch_ends_immediately()
    {
        IMembershipProvider source = await StartAsync(A, B);
        using var end = new CancellationTokenSource();
        await using IAsyncEnumerator<MembershipSnapshot> watch =
            source.WatchAsync(end.Token).GetAsyncEnumerator(end.Token);
        await watch.MoveNextAsync();
        Task<bool> next = watch.MoveNextAsync().AsTask();

        await end.CancelAsync();

        try
        {
            (await next.WaitAsync(WaitTimeout, Cancellation)).ShouldBeFalse();
        }
        catch (OperationCanceledException)
        {
            // The watch may either complete or throw on cancellation.
        }
    }

    /// <summary>Returns the names of the members that own slots, in order.</summary>
    protected static string NamesOf(MembershipSnapshot snapshot) =>
        string.Join(' ', snapshot.Members.Where(member => member.IsLive).Select(member => member.Name));

    /// <summary>Waits until the members are these.</summary>
    protected static async Task SeesAsync(IMembershipProvider source, params Member[] members)
    {
        string names = string.Join(' ', members.Select(member => member.Name).Order(StringComparer.Ordinal));
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        limit.CancelAfter(WaitTimeout);
        await source.WatchAsync(limit.Token).FirstAsync(snapshot => NamesOf(snapshot) == names, limit.Token);
    }

    private static IAsyncEnumerator<MembershipSnapshot> Watch(IMembershipProvider source) =>
        source.WatchAsync(Cancellation).GetAsyncEnumerator(Cancellation);
}
