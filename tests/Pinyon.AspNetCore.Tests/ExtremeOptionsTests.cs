using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Pinyon.AspNetCore.Tests;

/// <summary>
/// Checks that a node with extreme option values either starts and works, or reports a readable validation error.
/// </summary>
public sealed class ExtremeOptionsTests
{
    private static readonly TimeSpan[] Times =
    [
        TimeSpan.MinValue, TimeSpan.FromTicks(-1), TimeSpan.Zero, TimeSpan.FromTicks(1), TimeSpan.FromMilliseconds(1),
        TimeSpan.FromDays(49), TimeSpan.FromDays(50), TimeSpan.MaxValue,
    ];

    private static readonly double[] Numbers =
    [
        double.NaN, double.NegativeInfinity, -1, 0, double.Epsilon, 0.1, 1, double.MaxValue, double.PositiveInfinity,
    ];

    private static readonly long[] Counts =
        [long.MinValue, -1, 0, 1, 1 << 20, int.MaxValue, 1L << 40, long.MaxValue - 1, long.MaxValue];

    private static readonly string?[] Texts = [null, "", " ", "a\0b", "\ud83d", "/", "/dev/null", "no-such-file"];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public static TheoryData<string> Options => [.. Cases().Select(@case => @case.Option).Distinct()];

    [Theory]
    [MemberData(nameof(Options))]
    public async Task Every_extreme_option_value_either_works_or_fails_validation(string option)
    {
        foreach ((_, object? value, Action<PinyonOptions> set) in Cases().Where(@case => @case.Option == option))
        {
            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
            builder.Services.AddLogging();
            builder.Services.AddPinyon(options =>
            {
                options.MemoryBytes = 16 << 20;
                set(options);
            });
            using IHost host = builder.Build();
            try
            {
                await host.StartAsync(Token);
                await UseAsync(host);
                await host.StopAsync(Token);
            }
            catch (OptionsValidationException refused)
            {
                refused.Failures.ShouldAllBe(fault => fault.EndsWith('.') && !fault.Contains('\n'), $"{value}");
            }
            catch (Exception fault) when (fault is not ShouldAssertException)
            {
                throw new InvalidOperationException($"{option} = {value}", fault);
            }
        }
    }

    private static async Task UseAsync(IHost host)
    {
        PinyonOptions options = host.Services.GetRequiredService<IOptions<PinyonOptions>>().Value;
        string[] names = [.. options.Groups.Select(group => group.Name).DefaultIfEmpty("default")];
        foreach (string name in names)
        {
            CacheGroup group = host.Services.GetRequiredService<PinyonNode>().GetGroup(name);
            try
            {
                await group.SetAsync("pine", new CacheValue("nut"u8.ToArray()), Token);
                await group.GetAsync("pine", Token);
                await group.GetAsync("jay", Token);
            }
            catch (CacheException)
            {
                // A time of one tick is too short for most requests.
            }
        }
    }

    private static IEnumerable<(string Option, object? Value, Action<PinyonOptions> Set)> Cases() =>
    [
        .. Of(nameof(PinyonOptions.Name), Texts, (options, text) => options.Name = text!),
        .. Of(nameof(PinyonOptions.MemoryBytes), Counts, (options, bytes) => options.MemoryBytes = bytes),
        .. Of(nameof(PinyonOptions.MaxInFlightBytes), Counts, (options, bytes) => options.MaxInFlightBytes = bytes),
        .. Of(nameof(PinyonOptions.RequestTimeout), Times, (options, time) => options.RequestTimeout = time),
        .. Of(nameof(PinyonOptions.MigrationTimeout), Times, (options, time) => options.MigrationTimeout = time),
        .. Of(nameof(PinyonOptions.PeerSecretFile), Texts, (options, file) => options.PeerSecretFile = file),
        .. Of(nameof(PinyonOptions.PeerCertificate), Texts, (options, file) =>
            options.PeerCertificate = new PeerCertificateFiles(file!, file!, file!)),
        .. Of(nameof(PinyonOptions.PeerEndpoint), [IPAddress.Any, IPAddress.IPv6Any, IPAddress.None],
            (options, address) => options.PeerEndpoint = new IPEndPoint(address, 0)),
        .. Of(nameof(PinyonOptions.Members), [IPAddress.Any, IPAddress.Broadcast], (options, address) =>
            options.Members.Add(new Member(options.Name, $"{address}:1"))),
        .. OfGroup(nameof(GroupOptions.Name), Texts, (group, text) => group.Name = text!),
        .. OfGroup(nameof(GroupOptions.TimeToLive), Times, (group, time) => group.TimeToLive = time),
        .. OfGroup(nameof(GroupOptions.TimeToIdle), Times, (group, time) => group.TimeToIdle = time),
        .. OfGroup(nameof(GroupOptions.NotFoundTimeToLive), Times, (group, time) =>
            group.NotFoundTimeToLive = time),
        .. OfGroup(nameof(GroupOptions.LoadTimeout), Times, (group, time) => group.LoadTimeout = time),
        .. OfGroup(nameof(GroupOptions.RefreshAfter), Times, (group, time) => group.RefreshAfter = time),
        .. OfGroup(nameof(GroupOptions.StaleIfError), Times, (group, time) => group.StaleIfError = time),
        .. OfGroup(nameof(GroupOptions.JitterRatio), Numbers, (group, number) => group.JitterRatio = number),
        .. OfGroup(nameof(GroupOptions.CapacityShare), Numbers, (group, number) =>
            group.CapacityShare = number),
        .. OfGroup(nameof(GroupOptions.NearCacheMinReadsPerSecond), Numbers, (group, number) =>
            group.NearCacheMinReadsPerSecond = number),
        .. OfGroup(nameof(GroupOptions.MaxEntries), Counts, (group, count) => group.MaxEntries = (int)count),
        .. OfGroup(nameof(GroupOptions.MidpointOldPercent), Counts, (group, count) =>
            group.MidpointOldPercent = (int)count),
        .. OfGroup(nameof(GroupOptions.MidpointOldTime), Times, (group, time) => group.MidpointOldTime = time),
        .. OfGroup(nameof(GroupOptions.MaxConcurrentLoads), Counts, (group, count) =>
            group.MaxConcurrentLoads = (int)count),
        .. OfGroup(nameof(GroupOptions.ReplicaCount), Counts, (group, count) => group.ReplicaCount = (int)count),
    ];

    private static IEnumerable<(string Option, object? Value, Action<PinyonOptions> Set)> Of<T>(
        string option, T[] values, Action<PinyonOptions, T> set) =>
        values.Select(value => (option, (object?)value, (Action<PinyonOptions>)(options => set(options, value))));

    private static IEnumerable<(string Option, object? Value, Action<PinyonOptions> Set)> OfGroup<T>(
        string option, T[] values, Action<GroupOptions, T> set) =>
        Of($"Group.{option}", values, (options, value) =>
        {
            CacheLoader loader = (_, _, _) => new(LoadResult.Found("nut"u8.ToArray()));
            var loaded = new GroupOptions { Name = "a", Loader = loader };
            set(loaded, value);
            GroupOptions plain = loaded.Clone();
            plain.Name = "b";
            plain.Loader = null;
            options.Groups.Add(loaded);
            options.Groups.Add(plain);
        });
}
