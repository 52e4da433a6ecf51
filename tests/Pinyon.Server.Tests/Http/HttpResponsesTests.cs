using Microsoft.AspNetCore.Http;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Tests.Http;

public sealed class HttpResponsesTests
{
    [Theory]
    [InlineData(CacheFailure.TooLarge, StatusCodes.Status413PayloadTooLarge)]
    [InlineData(CacheFailure.Busy, StatusCodes.Status503ServiceUnavailable)]
    [InlineData(CacheFailure.OwnerUnreachable, StatusCodes.Status503ServiceUnavailable)]
    [InlineData(CacheFailure.TimedOut, StatusCodes.Status504GatewayTimeout)]
    [InlineData(CacheFailure.LoadFailed, StatusCodes.Status502BadGateway)]
    public void Each_cache_failure_maps_to_the_expected_HTTP_status_code(CacheFailure failure, int status) =>
        HttpResponses.GetStatusCode(failure).ShouldBe(status);
}
