using System.Diagnostics.Metrics;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Tests the metrics, logs and option validation of HybridCache.</summary>
public sealed class HybridEventTests
{
    [Fact]
    public void Metrics_count_events_by_kind_and_tag_and_track_the_L1_size() => Trio.Run(
        async trio =>
        {
            Dictionary<string, long> seen = [];
            using var listener = new MeterListener();
            IMeterFactory factory = trio.Nodes[1].Get<IMeterFactory>();
            listener.InstrumentPublished = (instrument, _) =>
            {
                if (instrument.Meter.Scope == factory) listener.EnableMeasurementEvents(instrument);
            };
            listener.SetMeasurementEventCallback<long>((instrument, value, tags, _) =>
                seen[string.Join(' ', [instrument.Name, .. tags.ToArray().Select(tag => tag.Value)])] = value);
            listener.Start();

            for (int i = 0; i < 5; i++) await trio.GetAsync(trio.A, "value");
            listener.RecordObservableInstruments();

            seen["pinyon.hybrid.events hybrid local_hit"].ShouldBe(4);
            GroupStatistics group = trio.Nodes[1].GetGroup("hybrid").Statistics;
            (group.Gets, group.Hits, group.LocalLoads).ShouldBe((5, 4, 1));
            seen["pinyon.hybrid.tag.events hybrid miss tree"].ShouldBe(1);
            seen["pinyon.hybrid.local.entries hybrid"].ShouldBe(1);
            await trio.PassAsync(311);
            listener.RecordObservableInstruments();
            seen["pinyon.hybrid.local.usage hybrid"].ShouldBe(0);
        },
        options => options.ReportTagMetrics = true);

    [Fact]
    public void Repeated_cache_and_OnEvent_failures_are_logged_once_at_the_right_level()
    {
        using var log = new FakeLoggerProvider();
        Trio.Run(
            async trio =>
            {
                for (int i = 0; i < 100; i++) await trio.A.SetAsync("a\nlong key", i);
            },
            options =>
            {
                options.MaxKeyLength = 3;
                options.LogLevels[HybridCacheEventKind.InvalidKey] = LogLevel.Error;
                options.OnEvent = _ => throw new FormatException();
            },
            pinyon => pinyon.Services.AddSingleton<ILoggerProvider>(log));

        log.Collector.Lines.Where(line => line.Contains("for the key")).Select(line => line.Split('.')[0]).ShouldBe(
        [
            "Error: HybridCache cached nothing for the key 'a\\x0along key', because the key is invalid",
            "Warning: HybridCache's OnEvent callback threw an exception while it handled an event for the key "
                + "'a\\x0along key'",
        ]);
    }

    [Fact]
    public void Validation_names_every_invalid_option()
    {
        Assert.ThrowsAny<OptionsValidationException>(() => Trio.Run(
                trio => trio.GetAsync(trio.A, "value"),
                options => options.MaxFactoryTime = Timeout.InfiniteTimeSpan,
                pinyon => pinyon.Bind(new ConfigurationBuilder()
                    .AddCommandLine(["Groups:hybrid:MaxKeyLength=0", "Groups:hybrid:ReplicaCount=9"]).Build())))
            .Failures.Select(fault => fault.Split(" must")[0].Split(' ')[^1])
            .ShouldBe(["ReplicaCount", "MaxKeyLength", "MaxFactoryTime"]);
        Assert.Throws<ArgumentOutOfRangeException>(
            "EagerRefreshThreshold", () => new PinyonEntryOptions { EagerRefreshThreshold = double.NaN });
    }

    [Fact]
    public void The_maximum_value_of_every_duration_option_works() =>
        Trio.Run(trio => trio.WarmAsync("value", new PinyonEntryOptions
        {
            Expiration = TimeSpan.MaxValue,
            LocalCacheExpiration = TimeSpan.MaxValue,
            JitterMaxDuration = TimeSpan.MaxValue,
            FailSafeMaxDuration = TimeSpan.MaxValue,
            FactoryHardTimeout = Timeout.InfiniteTimeSpan,
            EagerRefreshThreshold = 0.5,
            Flags = HybridCacheEntryFlags.DisableCompression,
        }));
}
