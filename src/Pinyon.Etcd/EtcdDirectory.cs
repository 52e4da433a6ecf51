using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Directories;
using Pinyon.Membership;

namespace Pinyon.Etcd;

/// <summary>
/// Collects and validates an application's etcd settings from code and configuration, and creates the
/// <see cref="EtcdMembership"/> from them.
/// </summary>
internal sealed class EtcdDirectory(string[] endpoints) : IMemberDirectory
{
    private readonly List<string> _faults = [];
    private string[] _endpoints = endpoints;
    private EtcdOptions _options = new() { Endpoints = [] };

    public IReadOnlyList<HostPort> Addresses => [.. Uris.Select(uri => new HostPort(uri.IdnHost, uri.Port))];

    private IEnumerable<Uri> Uris => _endpoints.Select(UriOf).OfType<Uri>();

    public void Read(IConfiguration section)
    {
        var reader = new SectionReader(section, _faults);
        if (reader.OwnText is { Length: > 0 }) reader.Refuse("this is a section, not a value. Set its Endpoints.");
        string[] listed = [.. reader.List(nameof(_options.Endpoints)).Select(item => item.Text)];
        if (listed.Length > 0) _endpoints = listed;
        _options = _options with
        {
            LeaseTime = reader.Value<TimeSpan>(nameof(_options.LeaseTime)) ?? _options.LeaseTime,
            AuthorityFile = reader.Text(nameof(_options.AuthorityFile)) ?? _options.AuthorityFile,
            CertificateFile = reader.Text(nameof(_options.CertificateFile)) ?? _options.CertificateFile,
            KeyFile = reader.Text(nameof(_options.KeyFile)) ?? _options.KeyFile,
        };
        reader.RefuseOthers();
    }

    public IEnumerable<string> FindFaults(string cluster)
    {
        foreach (string fault in _faults) yield return fault;
        foreach (string text in _endpoints.Where(text => UriOf(text) is null))
        {
            yield return $"Etcd: '{text}' is not an address like http://10.0.0.5:2379.";
        }

        if (Uris.Any() && OptionsOf(cluster).FindFault() is { } wrong) yield return $"Etcd: {wrong}";
    }

    public IJoinedMembership Open(
        Member self, string cluster, IMemberProbe probe, ILoggerFactory loggers, TimeProvider time) =>
        new EtcdMembership(self, OptionsOf(cluster), probe, loggers, time);

    private EtcdOptions OptionsOf(string cluster) => _options with { Endpoints = [.. Uris], Cluster = cluster };

    private static Uri? UriOf(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https" ? uri : null;
}
