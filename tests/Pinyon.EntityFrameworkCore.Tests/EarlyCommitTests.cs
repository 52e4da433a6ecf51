using Microsoft.Extensions.Diagnostics.HealthChecks;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests an application that commits before its node has joined the cluster.</summary>
[Collection(typeof(RunsAlone))]
public sealed class EarlyCommitTests
{
    [Fact]
    public async Task Commits_before_the_join_return_with_one_message_and_are_replayed_before_the_instance_is_ready()
    {
        await using Shop shop = await Shop.StartAsync(instances: 0);
        Member[] members = [.. Enumerable.Range(0, 3).Select(i => new Member($"n{i}", $"127.0.0.1:{Ports.Next()}"))];
        shop.Instances.AddRange(members.Select(member => shop.Build(member, members, pinyon => pinyon
            .AddHealthCheck()
            .Configure(options =>
            {
                options.MinMembers = member == members[1] ? 3 : 1;
                options.RequestTimeout = TimeSpan.FromSeconds(3);
            }))));
        await shop.Instances[0].StartAsync();
        await Wait.UntilAsync(async () => await shop.ReadPriceAsync(1) == 0 && await shop.HasPriceAsync(1));

        await SetPriceAsync(6).WaitAsync(TimeSpan.FromMinutes(1));
        Task later = SetPriceAsync(7);

        // SQLite completes synchronously, so only the cache could have made the later commit wait.
        later.IsCompleted.ShouldBeTrue();
        shop.Log.Count(line => line.Contains("before this instance has joined")).ShouldBe(1);
        await Task.WhenAll(shop.Instances[1].StartAsync(), shop.Instances[2].StartAsync());
        await Wait.UntilAsync(async () =>
            (await shop.Get<HealthCheckService>(1).CheckHealthAsync()).Status is not HealthStatus.Unhealthy);
        (await shop.ReadPriceAsync(1)).ShouldBe(7);

        async Task SetPriceAsync(int cents)
        {
            await using ShopContext db = shop.Open(1);
            Workload.Changes["price"](db, 1, cents);
            await db.SaveChangesAsync();
        }
    }
}
