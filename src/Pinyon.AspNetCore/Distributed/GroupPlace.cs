using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>
/// Identifies the cache group in which an adapter, such as the distributed cache or the output cache, stores its
/// entries. Registers that group, and resolves it from the application's services.
/// </summary>
/// <param name="node">The service key of the node, or null for the application's default node.</param>
/// <param name="group">The name of the cache group.</param>
internal sealed class GroupPlace(string? node, string group)
{
    private string OptionsName => node ?? Options.DefaultName;

    /// <summary>
    /// Adds the group to the node's options with the given defaults. The defaults are applied first, so the
    /// application's own settings override them regardless of the order of registration.
    /// </summary>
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
