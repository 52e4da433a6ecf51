using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Membership.Gossip;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests;

/// <summary>Nodes of applications that find each other by gossip.</summary>
public sealed class JoinTests
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_host_joins_the_cluster_on_start_and_leaves_on_stop()
    {
        int[] ports = [Ports.Next(), Ports.Next()];
        using IHost first = Build("a", ports[0], []);
        using IHost second = Build("b", ports[1], [new HostPort("127.0.0.1", ports[0])]);
        await first.StartAsync(Token);
        var source = first.Services.GetRequiredService<PinyonNode>().Api.Membership.ShouldBeOfType<GossipMembership>();

        await second.StartAsync(Token);
        await SeesAsync(source, "a", "b");
        await second.StopAsync(Token);
        await SeesAsync(source, "a");

        await first.StopAsync(Token);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_host_with_a_duplicate_node_name_does_not_start()
    {
        int[] ports = [Ports.Next(), Ports.Next()];
        using IHost first = Build("a", ports[0], []);
        using IHost second = Build("a", ports[1], [new HostPort("127.0.0.1", ports[0])]);
        await first.StartAsync(Token);

        (await Should.ThrowAsync<NameConflictException>(second.StartAsync(Token))).ConflictingMember.Name.ShouldBe("a");

        await first.StopAsync(Token);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_host_whose_startup_fails_after_joining_migrates_its_entries_back()
    {
        int[] ports = [Ports.Next(), Ports.Next()];
        using IHost first = Build("a", ports[0], []);
        await first.StartAsync(Token);
        CacheGroup group = first.Services.GetRequiredService<PinyonNode>().GetGroup("default");
        string[] keys = [.. Enumerable.Range(0, 100).Select(i => $"key-{i}")];
        foreach (string key in keys) await group.SetAsync(key, new CacheValue("v"u8.ToArray()), Token);
        IHost second = Build("b", ports[1], [new HostPort("127.0.0.1", ports[0])], failsToStart: true);

        await Should.ThrowAsync<IOException>(second.RunAsync(Token));

        foreach (string key in keys) (await group.GetIfPresentAsync(key, Token)).ShouldNotBeNull(key);
        await first.StopAsync(Token);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_second_stop_waits_for_the_leave_that_is_in_progress()
    {
        int[] ports = [Ports.Next(), Ports.Next()];
        using IHost first = Build("a", ports[0], []);
        using IHost second = Build("b", ports[1], [new HostPort("127.0.0.1", ports[0])]);
        await first.StartAsync(Token);
        await second.StartAsync(Token);
        var port = second.Services.GetRequiredService<NodeHostedService>();
        Task firstStop = port.StoppingAsync(Token);

        await port.StoppingAsync(Token);

        // Both stops resume after the leave, on any threads and in any order, so the first one may still be running.
        port.IsLeaving.ShouldBeFalse();
        await firstStop;
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(50)]
    public async Task A_MigrationTimeout_above_the_timer_limit_fails_startup(int days)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddPinyon(options => options.MigrationTimeout = TimeSpan.FromDays(days));
        using IHost host = builder.Build();

        (await Should.ThrowAsync<OptionsValidationException>(host.StartAsync(Token)))
            .Message.ShouldContain("MigrationTimeout must be");
    }

    private static IHost Build(string name, int port, HostPort[] seeds, bool failsToStart = false)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddPinyon(options =>
        {
            options.Name = name;
            options.MemoryBytes = 16 << 20;
            options.PeerEndpoint = new IPEndPoint(IPAddress.Loopback, port);
            foreach (HostPort seed in seeds) options.Seeds.Add(seed);
        });
        if (failsToStart) builder.Services.AddHostedService<FailingStart>();
        return builder.Build();
    }

    private static async Task SeesAsync(GossipMembership source, params string[] names)
    {
        await foreach (MembershipSnapshot snapshot in source.WatchAsync(Token))
        {
            if (snapshot.Members.Select(member => member.Name).SequenceEqual(names)) return;
        }
    }

    /// <summary>Throws in the last step of the start, as soon as the node has its slots.</summary>
    private sealed class FailingStart(PinyonNode node) : IHostedLifecycleService
    {
        public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public async Task StartedAsync(CancellationToken cancellationToken)
        {
            while (node.Statistics.Migration.SlotsImporting > 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
                await Task.Yield();
            }

            throw new IOException("The database cannot be migrated.");
        }

        public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
