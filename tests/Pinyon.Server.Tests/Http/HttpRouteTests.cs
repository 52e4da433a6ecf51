using Pinyon.Server.Access;
using Pinyon.Server.Http;

namespace Pinyon.Server.Tests.Http;

public sealed class HttpRouteTests
{
    [Fact]
    public void Needs_OfADialectThatSaysNothing_AreTheRightsToReadAndToWrite()
    {
        var route = new HttpRoute("new/", _ => Task.CompletedTask);

        route.Needs(isRead: true).ShouldBe(Rights.Read);
        route.Needs(isRead: false).ShouldBe(Rights.Write);
    }
}
