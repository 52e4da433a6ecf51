using System.Buffers.Binary;
using System.IO.Compression;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests the compression of HybridCache values.</summary>
public sealed class CompressionTests
{
    private const string Key = Trio.Key;
    private const int Threshold = 1000;
    private const int HeaderBytes = 15;

    private static readonly string Text = new('v', 100_000);

    [Theory]
    [InlineData(Threshold, null, false)]
    [InlineData(Threshold + 1, null, true)]
    [InlineData(Threshold + 1, HybridCacheEntryFlags.DisableCompression, false)]
    public void Values_above_the_threshold_are_compressed_unless_a_flag_forbids_it(
        int length, HybridCacheEntryFlags? flags, bool isCompressed) =>
        Run(async trio =>
        {
            await trio.WarmAsync(Text[..length], new() { Flags = flags });

            ((await ReadPayloadAsync(trio)).Length < length).ShouldBe(isCompressed);
            trio.Loads.ShouldBe(1);
        });

    [Fact]
    public void A_compressed_value_is_a_Zstandard_frame_with_its_own_flag() => Run(async trio =>
    {
        await trio.A.SetAsync(Key, Text);

        byte[] payload = await ReadPayloadAsync(trio);
        (payload[2] & (4 | 128)).ShouldBe(4 | 128);
        using var frame = new MemoryStream(payload[(HeaderBytes + sizeof(int))..]);
        using var reader = new StreamReader(new ZstandardStream(frame, CompressionMode.Decompress));
        reader.ReadToEnd().ShouldBe(Text);
    });

    [Fact]
    public void An_incompressible_value_is_stored_uncompressed() => Run(async trio =>
    {
        var noise = new byte[10_000];
        new Random(1).NextBytes(noise);

        await trio.A.SetAsync(Key, noise);

        (await ReadPayloadAsync(trio))[HeaderBytes..].ShouldBe(noise);
    });

    [Fact]
    public void Instances_with_and_without_compression_can_share_values() => Run(async trio =>
    {
        PinyonHybridCache plain = await AddAsync(trio, configure: null);
        var failSafe = new PinyonEntryOptions { IsFailSafeEnabled = true };

        await plain.SetAsync(Key, Text + "plain");
        (await ReadPayloadAsync(trio)).Length.ShouldBeGreaterThan(Text.Length);
        await trio.ShouldAllHaveAsync(Text + "plain");

        await trio.A.SetAsync(Key, Text, failSafe, ["tree"]);
        (await ReadPayloadAsync(trio)).Length.ShouldBeLessThan(Threshold);
        await trio.ShouldAllHaveAsync(Text);

        await plain.ExpireAsync(Key);
        (await trio.GetAsync(plain, value: null, options: failSafe)).ShouldBe(Text);
    });

    [Fact]
    public void The_size_limits_of_a_reader_apply_to_the_decompressed_size() => Run(async trio =>
    {
        PinyonHybridCache strict = await AddAsync(trio, options => options.MaxPayloadBytes = Text.Length - 1);
        PinyonHybridCache smallL1 = await AddAsync(trio, options => options.MaxLocalBytes = Text.Length / 2);
        await trio.A.SetAsync(Key, Text);

        (await strict.TryGetAsync<string>(Key)).Found.ShouldBeFalse();
        string? first = (await smallL1.TryGetAsync<string>(Key)).Value;
        (await smallL1.TryGetAsync<string>(Key)).Value.ShouldNotBeSameAs(first);
    });

    [Fact]
    public void A_truncated_payload_or_a_wrong_length_is_a_counted_miss() => Run(async trio =>
    {
        await trio.A.SetAsync(Key, Text);
        byte[] whole = await ReadPayloadAsync(trio);
        List<byte[]> damaged = [.. Enumerable.Range(0, whole.Length).Select(length => whole[..length])];
        foreach (int length in new[] { -1, 0, 1, Text.Length - 1, Text.Length + 1, int.MaxValue })
        {
            damaged.Add([.. whole]);
            BinaryPrimitives.WriteInt32LittleEndian(damaged[^1].AsSpan(HeaderBytes), length);
        }

        // The flags name Brotli, or Zstandard without compression.
        damaged.Add([.. whole[..2], 4, .. whole[3..]]);
        damaged.Add([.. whole[..2], 128, .. whole[3..]]);
        foreach (byte[] payload in damaged)
        {
            await trio.Nodes[0].GetGroup("hybrid").SetAsync(Key, new CacheValue(payload));
            (await trio.B.TryGetAsync<string>(Key)).Found.ShouldBeFalse();
        }

        trio.Count(HybridCacheEventKind.DeserializationFailed).ShouldBe(damaged.Count);
    });

    [Fact]
    public async Task The_compression_threshold_is_read_from_the_configuration()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(
            new() { EnvironmentName = "Production", Args = ["--Pinyon:Groups:hybrid:CompressAboveBytes=1KB"] });
        builder.AddPinyon().AddHybridCache();
        using IHost host = builder.Build();
        await host.StartAsync();

        await host.Services.GetRequiredService<HybridCache>().SetAsync(Key, Text);

        (await ReadPayloadAsync(host.Services.GetRequiredService<PinyonNode>())).Length.ShouldBeLessThan(Threshold);
    }

    private static void Run(Func<Trio, Task> test) => Trio.Run(test, options => options.CompressAboveBytes = Threshold);

    private static async Task<PinyonHybridCache> AddAsync(Trio trio, Action<PinyonHybridCacheOptions>? configure)
    {
        VirtualNode added = await trio.Cluster.AddAsync(pinyon => pinyon.AddHybridCache(configure));
        return added.Get<PinyonHybridCache>();
    }

    private static Task<byte[]> ReadPayloadAsync(Trio trio) => ReadPayloadAsync(trio.Nodes[0].Node);

    private static async Task<byte[]> ReadPayloadAsync(PinyonNode node) =>
        (await node.GetGroup("hybrid").GetAsync(Key))!.Value.Bytes.ToArray();
}
