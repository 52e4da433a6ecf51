using System.Text;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Store;

namespace Pinyon.Tests.Operations;

/// <summary>Tests that updates transform values byte for byte as Redis does.</summary>
public sealed class ValueTransformsTests
{
    [Theory]
    [InlineData(null, 5, "5")]
    [InlineData("41", 1, "42")]
    [InlineData("-1", 1, "0")]
    [InlineData("0", -17, "-17")]
    [InlineData("9223372036854775806", 1, "9223372036854775807")]
    [InlineData("-9223372036854775807", -1, "-9223372036854775808")]
    [InlineData("-9223372036854775808", long.MaxValue, "-1")]
    public void Increment_adds_the_amount_to_the_stored_number(string? old, long amount, string expected) =>
        Change(PeerUpdateKind.Increment, old, "", amount).ShouldBe((null, expected));

    [Theory]
    [InlineData("9223372036854775807", 1)]
    [InlineData("-9223372036854775808", -1)]
    [InlineData("-2", long.MinValue)]
    public void Increment_rejects_a_result_that_overflows_64_bits(string old, long amount) =>
        Change(PeerUpdateKind.Increment, old, "", amount).ShouldBe((PeerStatus.Overflow, ""));

    [Theory]
    [InlineData("")]
    [InlineData("\0")]
    [InlineData("1\n")]
    [InlineData("x")]
    [InlineData("1x")]
    [InlineData(" 1")]
    [InlineData("1 ")]
    [InlineData("+1")]
    [InlineData("01")]
    [InlineData("-0")]
    [InlineData("-")]
    [InlineData("1.5")]
    [InlineData("1e3")]
    [InlineData("9223372036854775808")]
    [InlineData("99999999999999999999999999")]
    public void Increment_rejects_a_value_that_is_not_a_number(string old) =>
        Change(PeerUpdateKind.Increment, old, "", 1).ShouldBe((PeerStatus.NotANumber, ""));

    [Theory]
    [InlineData("100", "105")]
    [InlineData("one", null)]
    public void Increment_starts_from_the_initial_value_when_there_is_no_entry(string start, string? expected) =>
        Change(PeerUpdateKind.Increment, null, start, 5)
            .ShouldBe(expected is null ? (PeerStatus.NotANumber, "") : (null, expected));

    private static (PeerStatus?, string) Change(PeerUpdateKind kind, string? old, string bytes, long amount = 0)
    {
        var item = new PeerItem("k", Encoding.ASCII.GetBytes(bytes)) { Update = new PeerUpdate(kind, amount) };
        using var store = new EntryStore(new StoreOptions { BudgetBytes = 4 << 20 });
        var time = new FakeTimeProvider();
        var entries = new TestEntries(store, new HybridClock(time), new MonotonicTime(time));
        if (old is not null) entries.Apply(PeerOperation.Set, new PeerItem("k", Encoding.ASCII.GetBytes(old)));

        PeerStatus status = entries.Apply(PeerOperation.Update, item).Status;

        return status is PeerStatus.Updated or PeerStatus.Stored
            ? (null, Encoding.ASCII.GetString(entries.Apply(PeerOperation.Get, new PeerItem("k")).Value.Span))
            : (status, "");
    }
}
