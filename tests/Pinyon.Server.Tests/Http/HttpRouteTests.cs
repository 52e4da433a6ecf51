using Pinyon.Server.Access;
using Pinyon.Server.Http;

namespace Pinyon.Server.Tests.Http;

public sealed class HttpRouteTests
{
    [Fact]
    public void GetRequiredPermission_ByDefault_IsReadOrWrite()
    {
        var route = new HttpRoute("new/", _ => Task.CompletedTask);

        route.GetRequiredPermission(isRead: true).ShouldBe(ClientPermissions.Read);
        route.GetRequiredPermission(isRead: false).ShouldBe(ClientPermissions.Write);
    }
}
