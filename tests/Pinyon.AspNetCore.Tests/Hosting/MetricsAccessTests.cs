using System.Net;
using Microsoft.AspNetCore.Builder;
using Pinyon.AspNetCore.Tests.Distributed;

namespace Pinyon.AspNetCore.Tests.Hosting;

public sealed class MetricsAccessTests
{
    [Fact]
    public async Task The_metrics_of_a_production_application_are_closed_until_it_chooses_an_access_rule()
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        await using var instances = new Instances(1);
        await instances.StartAsync(_ => { }, app =>
        {
            app.MapPinyonMetrics();
            app.MapPinyonMetrics("/open").AllowAnonymous();
        });
        using var client = new HttpClient();

        using HttpResponseMessage refused = await client.GetAsync(instances.UrlOf(0, "/metrics"), token);

        refused.StatusCode.ShouldBe(HttpStatusCode.Forbidden);
        (await refused.Content.ReadAsStringAsync(token)).ShouldContain("MapPinyonMetrics");
        (await client.GetStringAsync(instances.UrlOf(0, "/open"), token)).ShouldContain("# TYPE pinyon");
    }
}
