namespace Pinyon.Tests.Membership;

/// <summary>Runs the membership conformance tests with a list that the application changes.</summary>
public sealed class MutableMembershipTests : MembershipTests
{
    protected override Task<IMembershipProvider> StartAsync(params Member[] members) =>
        Task.FromResult<IMembershipProvider>(new MutableMembership(members));

    protected override Task<bool> TryChangeAsync(IMembershipProvider source, params Member[] members)
    {
        ((MutableMembership)source).Set(members);
        return Task.FromResult(true);
    }

    [Fact]
    public async Task A_watcher_that_starts_after_several_changes_skips_outdated_snapshots()
    {
        var source = new MutableMembership([A]);
        source.Set([A, B]);
        source.Set([A, B, C]);

        await foreach (MembershipSnapshot snapshot in source.WatchAsync(Cancellation))
        {
            snapshot.Members.ShouldBe([A, B, C]);
            break;
        }
    }

    [Fact]
    public void Setting_an_invalid_member_list_throws_and_changes_nothing()
    {
        var source = new MutableMembership([A]);

        Should.Throw<ArgumentException>(() => source.Set([]));
        Should.Throw<ArgumentException>(() => source.Set([A, new Member("a", "elsewhere:7946")]));
        Should.Throw<ArgumentNullException>(() => source.Set((MembershipSnapshot)null!));

        source.Current.Members.ShouldBe([A]);
    }
}
