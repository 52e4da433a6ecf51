using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class BatchLimiterTests
{
    /// <summary>The memory for batches in the smallest supported container.</summary>
    private const int MaxBytes = 3 << 20;

    private readonly FakeTimeProvider _time = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_reservation_waits_for_free_budget_and_gets_503_on_timeout()
    {
        var limiter = new BatchLimiter(MaxBytes, _time);
        BatchReservation holder = await limiter.ReservePageAsync(Cancellation);

        Task<BatchReservation> refused = limiter.ReservePageAsync(Cancellation).AsTask();
        _time.Advance(RequestBodyReader.WaitTimeout);
        (await Should.ThrowAsync<BadHttpRequestException>(refused)).StatusCode.ShouldBe(503);

        Task<BatchReservation> served = limiter.ReservePageAsync(Cancellation).AsTask();
        holder.Dispose();
        (await served).Dispose();
    }

    [Fact]
    public async Task A_batch_read_can_extend_its_reservation_unless_others_hold_the_memory()
    {
        var limiter = new BatchLimiter(MaxBytes, _time);
        using BatchReservation read = await limiter.ReserveReadAsync(ApiArguments.MaxBatchKeys, 0, Cancellation);

        using (await limiter.ReserveReadAsync(ApiArguments.MaxBatchKeys, 0, Cancellation))
        {
            read.TryExtend(read.MaxExtraBytes).ShouldBeFalse();
        }

        read.TryExtend(read.MaxExtraBytes).ShouldBeTrue();
    }
}
