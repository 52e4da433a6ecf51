using Pinyon.Etcd;

namespace Pinyon;

/// <summary>Extension methods that configure a Pinyon node to discover cluster members through etcd.</summary>
public static class PinyonEtcdBuilderExtensions
{
    /// <summary>
    /// Configures the node to discover cluster members through etcd. Further settings are read from the configuration
    /// section <c>Pinyon:Etcd</c>.
    /// </summary>
    /// <param name="builder">The builder of the node to configure.</param>
    /// <param name="endpoints">
    /// The etcd addresses, such as <c>http://10.0.0.5:2379</c>. Endpoints in the configuration override these. If
    /// neither provides an endpoint, etcd is not used.
    /// </param>
    /// <example>
    /// <code>
    /// builder.Services.AddPinyon().UseEtcd("http://10.0.0.5:2379");
    /// </code>
    /// </example>
    public static PinyonBuilder UseEtcd(this PinyonBuilder builder, params IEnumerable<string> endpoints)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(endpoints);
        string[] addresses = [.. endpoints];
        return builder.Configure(options => options.Etcd = new EtcdDiscoveryOptions(addresses));
    }
}
