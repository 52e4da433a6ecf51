namespace Pinyon.Tests.Membership;

/// <summary>Tests the slot owners and member indexes of a snapshot.</summary>
public sealed class MembershipSnapshotTests
{
    private static readonly Member[] Members = [.. "abcd".Select(name => new Member($"{name}", $"{name}:7946"))];

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(100)]
    [InlineData(1000)]
    public void IndexOf_finds_every_member_and_no_other_name(int count)
    {
        string[] names = [.. Enumerable.Range(0, count).Select(i => $"Node{i}é").Reverse()];
        var snapshot = new MembershipSnapshot(names.Select(name => new Member(name, "h:1")));

        snapshot.Members.Select(member => snapshot.IndexOf(member.Name)).ShouldBe(Enumerable.Range(0, count));
        string[] others =
            ["", "A", "Node", "node0é", "Node0É", "Node0éé", "zzz", "ö", .. names.Select(name => name[..^1])];
        foreach (string other in others)
        {
            snapshot.IndexOf(other).ShouldBe(-1, other);
        }
    }

    [Fact]
    public void SlotOwners_is_the_snapshot_itself_when_all_members_are_alive()
    {
        var snapshot = new MembershipSnapshot(Members);

        snapshot.SlotOwners.ShouldBeSameAs(snapshot);
    }

    [Fact]
    public void SlotOwners_contains_only_alive_and_suspect_members()
    {
        MemberState[] states = [MemberState.Left, MemberState.Alive, MemberState.Dead, MemberState.Suspect];

        var snapshot = new MembershipSnapshot(Members.Zip(states, (member, state) => member with { State = state }));

        snapshot.SlotOwners!.Members.Select(member => member.Name).ShouldBe(["b", "d"]);
    }

    [Theory]
    [InlineData(MemberState.Dead)]
    [InlineData(MemberState.Left)]
    public void SlotOwners_is_null_when_no_member_can_own_slots(MemberState state) =>
        new MembershipSnapshot(Members.Select(member => member with { State = state })).SlotOwners.ShouldBeNull();
}
