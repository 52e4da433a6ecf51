using System.Text;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Tests.Codecs;

/// <remarks>The cache is static, and other tests would replace its names, so these tests run alone.</remarks>
[CollectionDefinition(DisableParallelization = true)]
[Collection(typeof(NameCacheTests))]
public sealed class NameCacheTests
{
    [Theory]
    [InlineData("sessions")]
    [InlineData("größer")]
    [InlineData("pinyon-17.pinyon.default.svc")]
    public void Find_SameNameAgain_IsTheSameString(string name)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(name);

        string? first = NameCache.GetOrDecode(bytes);

        first.ShouldBe(name);
        NameCache.GetOrDecode([.. bytes]).ShouldBeSameAs(first);
    }

    [Fact]
    public void Find_WhatIsNotUtf8_IsNothing()
    {
        NameCache.GetOrDecode([0x62, 0xFF, 0xFE]).ShouldBeNull();
        NameCache.GetOrDecode([.. new byte[300], 0xFF]).ShouldBeNull();
        NameCache.GetOrDecode([]).ShouldBe("");
    }

    [Fact]
    public void Find_ManyNamesByManyThreads_IsTheirText() => Parallel.For(0, 8, thread =>
    {
        for (int i = 0; i < 20_000; i++)
        {
            string name = $"node-{(i * (thread + 1)) % 1000}";
            if (NameCache.GetOrDecode(Encoding.UTF8.GetBytes(name)) != name) throw new InvalidOperationException(name);
        }
    });
}
