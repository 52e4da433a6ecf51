using System.Data.Common;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Typed;

public sealed class ClientLoadLimitTests
{
    [Fact]
    public void The_default_limit_of_a_database_is_no_difference_from_the_servers() => VirtualCluster.Run(
        nodes: 1,
        pinyon => pinyon.AddGroup("rows"),
        async cluster =>
        {
            VirtualNode client = await cluster.AddClientAsync(pinyon => pinyon
                .AddGroup("rows", (int _, DbDataSource _, CancellationToken _) => Task.FromResult(""))
                .Services.AddFakeLogging().AddScoped<DbDataSource>(_ => throw new NotSupportedException()));
            await client.Get<ITypedGroup<int, string>>().GetIfPresentAsync(1);

            await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));

            client.GetGroup("rows").Api.Options.MaxConcurrentLoads.ShouldBe(16);
            client.Get<FakeLogCollector>().Lines.ShouldNotContain(line => line.Contains("MaxConcurrentLoads"));
        });
}
