using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Logging;

namespace Pinyon.Server.Tests;

public sealed class RateLimitedLoggerProviderTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly FakeLoggerProvider _inner = new();

    public void Dispose() => _inner.Dispose();

    [Theory]
    [InlineData("Microsoft.AspNetCore.Server.Kestrel.Http2")]
    [InlineData("Pinyon.Server.Grpc.GrpcErrorMapper")]
    [InlineData("Pinyon.Server.Rest.Data.DataEndpoints")]
    public void A_flood_of_similar_messages_becomes_one_line_a_minute_with_a_count(string category)
    {
        using var log = new RateLimitedLoggerProvider(_inner, _time);
        ILogger logger = log.CreateLogger(category);

        for (int i = 1; i <= 29; i++) Write(logger, LogLevel.Critical, i);
        _inner.Collector.Lines.ShouldBe(["Critical: flood 1"]);
        _time.Advance(TimeSpan.FromMinutes(1));
        _inner.Collector.Lines.ShouldBe(
        [
            "Critical: flood 1",
            "Critical: Similar messages suppressed in the last minute: 28. The last one: flood 29",
        ]);

        _time.Advance(TimeSpan.FromMinutes(1));
        Write(logger, LogLevel.Critical, 30);
        _inner.Collector.Lines.Count.ShouldBe(3);
    }

    [Fact]
    public void Messages_of_other_levels_or_categories_or_event_IDs_are_not_suppressed()
    {
        using var log = new RateLimitedLoggerProvider(_inner, _time);
        ILogger provider = log.CreateLogger("Pinyon.Peering.PeerServer");

        for (int i = 0; i < 3; i++) Write(provider, LogLevel.Information, i);
        for (int i = 0; i < 3; i++) Write(log.CreateLogger("Pinyon.PinyonNode"), LogLevel.Warning, i);
        Write(provider, LogLevel.Warning, 1, id: 1);
        Write(provider, LogLevel.Warning, 2, id: 2);

        _inner.Collector.Lines.Count.ShouldBe(8);
    }

    [Fact]
    public void Dispose_logs_the_pending_count_of_suppressed_messages()
    {
        var log = new RateLimitedLoggerProvider(_inner, _time);
        ILogger logger = log.CreateLogger("Microsoft.AspNetCore");
        Write(logger, LogLevel.Warning, 1);
        Write(logger, LogLevel.Warning, 2);

        log.Dispose();

        _inner.Collector.Lines[^1].ShouldBe(
            "Warning: Similar messages suppressed in the last minute: 1. The last one: flood 2");
    }

    private static void Write(ILogger logger, LogLevel level, int number, int id = 7) =>
        logger.Log(level, new EventId(id), number, exception: null, (state, _) => $"flood {state}");
}
