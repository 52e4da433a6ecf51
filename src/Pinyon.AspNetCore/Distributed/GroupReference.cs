using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Configuration;

namespace Pinyon.AspNetCore.Distributed;

/// <summary>
/// Identifies the cache group in which an adapter, such as the distributed cache or the output cache, stores its
/// entries. Registers that group, and resolves it from the application's services.
/// </summary>
/// <param name="nodeKey">The service key of the node, or null for the application's default node.</param>
/// <param name="groupName">The name of the cache group.</param>
internal sealed class GroupReference(string? nodeKey, string groupName)
{
    private string OptionsName => nodeKey ?? Options.DefaultName;

    /// <summary>
    /// Adds the group to the node's options with the given defaults. The defaults are applied first, so the
    /// application's own settings override them regardless of the order of registration.
    /// </summary>
    public void AddTo(IServiceCollection services, Action<GroupOptions> defaults)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(groupName);
        services.Insert(0, ServiceDescriptor.Singleton<IConfigureOptions<PinyonOptions>>(
            new ConfigureNamedOptions<PinyonOptions>(OptionsName, options => options.AddGroup(groupName, Apply))));

        void Apply(GroupOptions group)
        {
            defaults(group);

            // The application has not chosen these values, but an adapter relies on the protection that it asks for.
            bool isProtected = group.EvictionScope is not EvictionScope.All;
            group.Unset = InheritableOptions.All;
            if (isProtected) group.Unset &= ~InheritableOptions.EvictionScope;
        }
    }

    public PinyonNode GetNode(IServiceProvider services) => services.GetPinyonNode(nodeKey);

    public CacheGroup GetGroup(IServiceProvider services) => GetNode(services).GetGroup(groupName);

    public TimeSpan GetRequestTimeout(IServiceProvider services) =>
        services.GetRequiredService<IOptionsMonitor<PinyonOptions>>().Get(OptionsName).RequestTimeout;

    /// <summary>Creates a distributed cache that stores its entries in the group.</summary>
    /// <param name="services">The application's services.</param>
    /// <param name="time">The clock from which the cache's callers compute absolute expiration dates.</param>
    /// <param name="prefix">The prefix of all keys.</param>
    /// <param name="isShared">Whether the entries are for all applications that use the group.</param>
    public PinyonDistributedCache CreateDistributedCache(
        IServiceProvider services, TimeProvider time, string prefix = "", bool isShared = false) =>
        new(GetGroup(services), prefix, isShared ? null : services.GetEntryAuthor(), GetRequestTimeout(services), time);
}
