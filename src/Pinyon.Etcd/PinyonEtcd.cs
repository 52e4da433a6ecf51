using Pinyon.Etcd;

namespace Pinyon;

/// <summary>Makes etcd the source of an application's members.</summary>
public static class PinyonEtcd
{
    /// <summary>Finds the members through etcd. The section <c>Pinyon:Etcd</c> has the other settings.</summary>
    /// <param name="builder">The node.</param>
    /// <param name="endpoints">
    /// Addresses such as <c>http://10.0.0.5:2379</c>. Those of the configuration win; with none at all, etcd is not
    /// used.
    /// </param>
    public static PinyonBuilder UseEtcd(this PinyonBuilder builder, params IEnumerable<string> endpoints)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(endpoints);
        string[] texts = [.. endpoints];
        return builder.Configure(options => options.Etcd = new EtcdDirectory(texts));
    }
}
