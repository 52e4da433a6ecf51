using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.AspNetCore.Discovery;
using Pinyon.Peering;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests what a node reports about a registered instance whose peer port is closed.</summary>
public sealed class DatabaseMembershipTests : IMemberTable
{
    private readonly MemberRow _other = new("other", "shop", "b", $"127.0.0.1:{Ports.Next()}", "BB", Version: 1);
    private long _reads;

    string IMemberTable.Name => "members";

    [Fact]
    public async Task A_new_instance_is_reported_as_silent_only_after_it_has_had_time_to_start()
    {
        var time = new ManualTimeProvider();
        using var identity = PeerIdentity.FromFingerprints(TimeProvider.System);
        using var transport = new PeerTransport(TestPeering.Untimed with { Identity = identity });
        var self = new Member("a", "127.0.0.1:1");
        await using var membership =
            new DatabaseMembership(self, "shop", this, identity, new(transport), NullLogger.Instance, time);
        Task joining = membership.JoinAsync(TestContext.Current.CancellationToken);
        await Wait.UntilAsync(() => membership.ContactAddresses.Any());

        membership.Problem.ShouldBeNull();
        membership.FindFoundingObstacle(answered: [])!.ShouldStartWith("This node waits for the instance at");
        joining.IsCompleted.ShouldBeFalse();

        await Wait.UntilAsync(() =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return membership.Problem?.Contains($"{_other.Address} does not answer") is true
                && membership.FindFoundingObstacle(answered: [])!.Contains("open the TCP ports");
        });
        time.Elapsed.ShouldBeGreaterThanOrEqualTo(TimeSpan.FromSeconds(15));
        await joining;
    }

    DatabaseLocation? IMemberTable.Locate() => null;

    Task IMemberTable.PrepareAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    Task IMemberTable.WriteAsync(MemberRow row, CancellationToken cancellationToken) => Task.CompletedTask;

    Task<MemberRow[]> IMemberTable.ReadAsync(string cluster, int limit, CancellationToken cancellationToken) =>
        Task.FromResult<MemberRow[]>([_other with { Version = ++_reads }]);

    Task<bool> IMemberTable.DeleteAsync(MemberRow row, CancellationToken cancellationToken) => Task.FromResult(true);

    public void Dispose()
    {
    }
}
