using Pinyon.Server.Access;
using Pinyon.Server.Http;

namespace Pinyon.Server.Tests.Http;

public sealed class HttpRouteTests
{
    [Fact]
    public void By_default_reads_need_read_permission_and_writes_need_write_permission()
    {
        var route = new HttpRoute("new/", _ => Task.CompletedTask);

        route.GetRequiredPermission(isRead: true).ShouldBe(ClientPermissions.Read);
        route.GetRequiredPermission(isRead: false).ShouldBe(ClientPermissions.Write);
    }
}
