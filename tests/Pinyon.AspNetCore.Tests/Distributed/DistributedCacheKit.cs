using Microsoft.Extensions.Caching.Distributed;

using Pinyon.TestKit;
namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>
/// Conformance tests for any distributed cache, run through both the synchronous and the asynchronous methods.
/// </summary>
/// <remarks>Each call goes through the next instance.</remarks>
public abstract class DistributedCacheKit : IAsyncLifetime
{
    private int _calls;

    public static TheoryData<bool> Ways => [false, true];

    public static MatrixTheoryData<bool, int> WaysAndLengths => new([false, true], [0, 100, 300_000]);

    protected static CancellationToken Token => TestContext.Current.CancellationToken;

    protected abstract DateTimeOffset Now { get; }

    protected IDistributedCache Next => CacheAt(_calls++);

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task A_missing_key_stays_missing_after_Get_and_Refresh_and_Remove(bool blocks)
    {
        (await GetAsync(blocks)).ShouldBeNull();
        await RemoveAsync(blocks);
        await RefreshAsync(blocks);

        (await GetAsync(blocks)).ShouldBeNull();
    }

    [Theory]
    [MemberData(nameof(WaysAndLengths))]
    public async Task A_value_of_any_length_can_overwrite_an_entry_and_be_removed(bool blocks, int length)
    {
        byte[] value = Segments.Bytes(length);
        await SetAsync(blocks, new());

        await SetAsync(blocks, new(), value);
        for (int i = 0; i < 3; i++) (await GetAsync(blocks)).ShouldNotBeNull().SequenceEqual(value).ShouldBeTrue();

        await RemoveAsync(blocks);
        for (int i = 0; i < 3; i++) (await GetAsync(blocks)).ShouldBeNull();
    }

    [Fact]
    public async Task Different_strings_of_any_content_are_different_keys()
    {
        string[] keys = ["", " ", "key", "KEY", "{key}", "松\0🌲", new('k', 70_000), new('k', 70_001)];
        for (byte i = 0; i < keys.Length; i++) await Next.SetAsync(keys[i], [i], Token);

        for (byte i = 0; i < keys.Length; i++) (await Next.GetAsync(keys[i], Token)).ShouldBe([i]);
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task An_entry_without_an_expiration_does_not_expire(bool blocks)
    {
        await SetAsync(blocks, new());

        (await IsThereAfterAsync(blocks, 1_000)).ShouldBe([true]);
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task Reads_do_not_extend_an_absolute_expiration(bool blocks)
    {
        await SetAsync(blocks, new() { AbsoluteExpiration = Now.AddHours(3).ToOffset(TimeSpan.FromHours(9)) });
        (await IsThereAfterAsync(blocks, 2, 2)).ShouldBe([true, false]);

        await SetAsync(blocks, new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(3) });
        (await IsThereAfterAsync(blocks, 2, 2)).ShouldBe([true, false]);
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task Refresh_and_Get_renew_a_sliding_expiration(bool blocks)
    {
        await SetAsync(blocks, new() { SlidingExpiration = TimeSpan.FromHours(3) });
        await PassAsync(TimeSpan.FromHours(2));

        await RefreshAsync(blocks);

        (await IsThereAfterAsync(blocks, 2, 2, 2, 4)).ShouldBe([true, true, true, false]);
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task A_sliding_expiration_does_not_extend_past_the_absolute_expiration(bool blocks)
    {
        await SetAsync(
            blocks, new() { SlidingExpiration = TimeSpan.FromHours(3), AbsoluteExpiration = Now.AddHours(5) });

        (await IsThereAfterAsync(blocks, 2, 2, 2)).ShouldBe([true, true, false]);
    }

    [Fact]
    public async Task A_sliding_expiration_of_a_year_is_honored()
    {
        await SetAsync(blocks: false, new() { SlidingExpiration = TimeSpan.FromDays(365) });

        (await IsThereAfterAsync(blocks: false, 364 * 24, 364 * 24, 366 * 24)).ShouldBe([true, true, false]);
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task Set_replaces_the_previous_expiration(bool blocks)
    {
        await SetAsync(blocks, new() { SlidingExpiration = TimeSpan.FromHours(1) });

        await SetAsync(blocks, new() { AbsoluteExpirationRelativeToNow = TimeSpan.FromHours(5) });

        (await IsThereAfterAsync(blocks, 2, 2, 2)).ShouldBe([true, true, false]);
    }

    [Theory]
    [MemberData(nameof(Ways))]
    public async Task A_null_key_or_null_options_are_rejected(bool blocks)
    {
        await Assert.ThrowsAsync<ArgumentNullException>(() => GetAsync(blocks, null!));
        await Assert.ThrowsAsync<ArgumentNullException>(() => RefreshAsync(blocks, null!));
        await Assert.ThrowsAsync<ArgumentNullException>(() => RemoveAsync(blocks, null!));
        await Assert.ThrowsAsync<ArgumentNullException>(() => SetAsync(blocks, null!));
    }

    public virtual ValueTask InitializeAsync() => default;

    public abstract ValueTask DisposeAsync();

    protected abstract IDistributedCache CacheAt(int instance);

    protected abstract Task PassAsync(TimeSpan time);

    /// <summary>
    /// Waits each of the given numbers of hours in turn, and returns whether the entry exists after each wait.
    /// </summary>
    protected async Task<List<bool>> IsThereAfterAsync(bool blocks, params int[] pauses)
    {
        List<bool> found = [];
        foreach (int hours in pauses)
        {
            await PassAsync(TimeSpan.FromHours(hours));
            found.Add(await GetAsync(blocks) is not null);
        }

        return found;
    }

    protected async Task SetAsync(bool blocks, DistributedCacheEntryOptions options, byte[]? value = null)
    {
        if (blocks) Next.Set("key", value ?? [1], options);
        else await Next.SetAsync("key", value ?? [1], options, Token);
    }

    private async Task<byte[]?> GetAsync(bool blocks, string key = "key") =>
        blocks ? Next.Get(key) : await Next.GetAsync(key, Token);

    private async Task RefreshAsync(bool blocks, string key = "key")
    {
        if (blocks) Next.Refresh(key);
        else await Next.RefreshAsync(key, Token);
    }

    private async Task RemoveAsync(bool blocks, string key = "key")
    {
        if (blocks) Next.Remove(key);
        else await Next.RemoveAsync(key, Token);
    }
}
