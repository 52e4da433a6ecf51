using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>Where a store keeps its entries: one group of one node of an application.</summary>
/// <param name="node">The node's key; null = the only node.</param>
/// <param name="group">The group's name.</param>
internal sealed class GroupPlace(string? node, string group)
{
    private string OptionsName => node ?? Options.DefaultName;

    /// <summary>Adds the group. What the application sets wins over the defaults, whichever call comes first.</summary>
    public void AddTo(IServiceCollection services, Action<GroupOptions> defaults)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(group);
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<PinyonOptions>>(
            new ConfigureNamedOptions<PinyonOptions>(OptionsName, options => options.AddGroup(group, defaults))));
    }

    public PinyonNode NodeOf(IServiceProvider services) => services.Node(node);

    public Group GroupOf(IServiceProvider services) => NodeOf(services).Group(group);

    public TimeSpan TimeoutOf(IServiceProvider services) =>
        services.GetRequiredService<IOptionsMonitor<PinyonOptions>>().Get(OptionsName).RequestTimeout;

    public DistributedCache CacheOf(IServiceProvider services, string prefix = "") =>
        new(GroupOf(services), prefix, TimeoutOf(services), services.Time());
}
