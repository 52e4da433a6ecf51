using Pinyon.Load.Keys;
using Pinyon.Load.Values;

namespace Pinyon.Load.Tests.Values;

public sealed class ValueTextTests
{
    [Theory]
    [InlineData(0, 64)]
    [InlineData(1234, 100)]
    [InlineData(KeyText.MaxKeys - 1, ValueText.MinVerifiableSize)]
    public void A_value_written_for_the_key_passes_verification(int key, int size)
    {
        ValueText values = OfSize(size);

        values.IsValid(key, values.ToBytes(key, nonce: 7)).ShouldBeTrue();
        values.IsValid(key, values.ToBytes(key, uint.MaxValue)).ShouldBeTrue();
    }

    [Fact]
    public void A_value_written_for_another_key_fails_verification() =>
        OfSize(64).IsValid(12, OfSize(64).ToBytes(123, nonce: 1)).ShouldBeFalse();

    [Fact]
    public void A_value_with_any_byte_changed_fails_verification()
    {
        ValueText values = OfSize(64);
        for (int i = 0; i < values.Size; i++)
        {
            byte[] value = values.ToBytes(5, nonce: 1);
            value[i] ^= 1;
            values.IsValid(5, value).ShouldBeFalse($"byte {i}");
        }
    }

    [Fact]
    public void A_value_torn_between_two_writes_fails_verification()
    {
        ValueText values = OfSize(64);
        byte[] torn = [.. values.ToBytes(5, nonce: 1)[..32], .. values.ToBytes(5, nonce: 2)[32..]];

        values.IsValid(5, torn).ShouldBeFalse();
    }

    [Fact]
    public void A_value_of_the_wrong_length_fails_verification()
    {
        byte[] value = OfSize(64).ToBytes(5, nonce: 1);

        OfSize(64).IsValid(5, value.AsSpan(1)).ShouldBeFalse();
        OfSize(64).IsValid(5, []).ShouldBeFalse();
    }

    [Fact]
    public void A_different_nonce_produces_a_different_value() =>
        OfSize(64).ToBytes(5, nonce: 1).ShouldNotBe(OfSize(64).ToBytes(5, nonce: 2));

    private static ValueText OfSize(int size) => new(size, new Random(1));
}
