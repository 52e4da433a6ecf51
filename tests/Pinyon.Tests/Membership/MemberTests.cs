namespace Pinyon.Tests.Membership;

public sealed class MemberTests
{
    [Theory]
    [InlineData("", "host:1", 1)]
    [InlineData(" ", "host:1", 1)]
    [InlineData("a replaced character: \ufffd", "host:1", 1)]
    [InlineData("name", "host", 1)]
    [InlineData("name", "host:1", -1)]
    [InlineData("name", "host:1", 101)]
    public void An_invalid_name_or_address_or_weight_is_rejected(string name, string address, int weight) =>
        Should.Throw<ArgumentException>(() => new Member(name, address, weight));

    [Fact]
    public void The_error_gives_the_position_of_a_lone_surrogate_in_a_name() =>
        Should.Throw<ArgumentException>(() => new Member("rack\ud800", "host:1"))
            .Message.ShouldStartWith("The name has half of a surrogate pair, U+D800, at position 4.");

    [Fact]
    public void A_name_with_the_Unicode_replacement_character_is_rejected() =>
        Should.Throw<ArgumentException>(() => new Member("rack \ufffd", "host:1"))
            .Message.ShouldStartWith("A member name must not contain U+FFFD");

    [Fact]
    public void A_snapshot_sorts_its_members_by_name()
    {
        MembershipSnapshot snapshot = new([new("b", "host:1"), new("a", "host:2"), new("C", "host:3")]);

        snapshot.Members.Select(member => member.Name).ShouldBe(["C", "a", "b"]);
        snapshot.IndexOf("b").ShouldBe(2);
        snapshot.IndexOf("d").ShouldBe(-1);
    }

    [Fact]
    public void A_snapshot_rejects_an_empty_list_and_duplicate_names()
    {
        Should.Throw<ArgumentException>(() => new MembershipSnapshot([]));
        Should.Throw<ArgumentException>(() => new MembershipSnapshot([new("a", "host:1"), new("a", "host:2")]));
    }
}
