using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Membership;

/// <summary>Tests shared behavior of DNS and etcd discovery that the conformance tests do not cover.</summary>
public sealed class DiscoveredMemberListTests : IMemberProbe
{
    ValueTask<Member?> IMemberProbe.ProbeAsync(HostPort address, CancellationToken cancellationToken) => default;

    [Fact]
    public void Many_members_that_vanish_at_once_get_a_minute_to_register_again()
    {
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, TimeSpan.FromHours(1), async () =>
        {
            Member[] members = [.. Enumerable.Range(0, 30).Select(i => new Member($"n{i}", $"n{i}.test:7946"))];
            using var source =
                new DiscoveredMemberList(members[0], this, TimeSpan.FromSeconds(5), time, NullLogger.Instance);
            source.Replace(members);

            source.Replace([]);

            await Task.Delay(TimeSpan.FromSeconds(59), time);
            source.Current.Members.Length.ShouldBe(30);
            await Task.Delay(TimeSpan.FromSeconds(2), time);
            source.Current.Members.ShouldHaveSingleItem();
        });
    }

    [Fact]
    public void The_last_snapshot_remains_when_all_peers_vanish_after_the_local_node_left()
    {
        Member self = new("a", "a.test:7946");
        Member other = new("b", "b.test:7946");
        using var source = new DiscoveredMemberList(
            self, this, TimeSpan.FromSeconds(5), new ManualTimeProvider(), NullLogger.Instance);
        source.Replace([self, other]);
        source.Leave();

        source.Replace([]);
        source.Replace([]);

        source.Current.Members.Single().Name.ShouldBe(other.Name);
    }
}
