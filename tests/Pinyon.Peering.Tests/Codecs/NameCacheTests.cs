using System.Text;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Tests.Codecs;

/// <remarks>The cache is static, and other tests would replace its names, so these tests run alone.</remarks>
[Collection(typeof(RunsAlone))]
public sealed class NameCacheTests
{
    [Theory]
    [InlineData("sessions")]
    [InlineData("größer")]
    [InlineData("pinyon-17.pinyon.default.svc")]
    public void Decoding_the_same_name_twice_returns_the_same_string_instance(string name)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(name);

        string? first = NameCache.GetOrDecode(bytes);

        first.ShouldBe(name);
        NameCache.GetOrDecode([.. bytes]).ShouldBeSameAs(first);
    }

    [Fact]
    public void A_name_that_is_not_valid_UTF8_decodes_to_null()
    {
        NameCache.GetOrDecode([0x62, 0xFF, 0xFE]).ShouldBeNull();
        NameCache.GetOrDecode([.. new byte[300], 0xFF]).ShouldBeNull();
        NameCache.GetOrDecode([]).ShouldBe("");
    }

    [Fact]
    public void Many_names_decode_correctly_on_concurrent_threads() => Parallel.For(0, 8, thread =>
    {
        for (int i = 0; i < 20_000; i++)
        {
            string name = $"node-{(i * (thread + 1)) % 1000}";
            if (NameCache.GetOrDecode(Encoding.UTF8.GetBytes(name)) != name) throw new InvalidOperationException(name);
        }
    });
}
