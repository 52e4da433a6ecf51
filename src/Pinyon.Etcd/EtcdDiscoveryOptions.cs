using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Discovery;
using Pinyon.Membership;

namespace Pinyon.Etcd;

/// <summary>
/// Collects and validates an application's etcd settings from code and configuration, and creates the
/// <see cref="EtcdMembership"/> from them.
/// </summary>
internal sealed class EtcdDiscoveryOptions(string[] endpoints) : IServiceDiscoveryOptions
{
    private readonly List<string> _errors = [];
    private string[] _endpoints = endpoints;
    private EtcdOptions _options = new() { Endpoints = [] };

    public IReadOnlyList<HostPort> Addresses => [.. Uris.Select(uri => new HostPort(uri.IdnHost, uri.Port))];

    private IEnumerable<Uri> Uris => _endpoints.Select(ParseUri).OfType<Uri>();

    public void Read(IConfiguration section)
    {
        var reader = new SectionReader(section, _errors);
        if (reader.OwnText is { Length: > 0 }) reader.Refuse("this is a section, not a value. Set its Endpoints.");
        string[] configured = [.. reader.List(nameof(_options.Endpoints)).Select(item => item.Text)];
        if (configured.Length > 0) _endpoints = configured;
        _options = _options with
        {
            LeaseTime = reader.Value<TimeSpan>(nameof(_options.LeaseTime)) ?? _options.LeaseTime,
            CaCertificateFile = reader.Text(nameof(_options.CaCertificateFile)) ?? _options.CaCertificateFile,
            CertificateFile = reader.Text(nameof(_options.CertificateFile)) ?? _options.CertificateFile,
            KeyFile = reader.Text(nameof(_options.KeyFile)) ?? _options.KeyFile,
        };
        reader.RefuseOthers();
    }

    public IEnumerable<string> Validate(string clusterName)
    {
        foreach (string error in _errors) yield return error;
        foreach (string text in _endpoints.Where(text => ParseUri(text) is null))
        {
            yield return $"Etcd: '{text}' is not an address like http://10.0.0.5:2379.";
        }

        if (Uris.Any() && CreateOptions(clusterName).Validate() is { } optionsError) yield return $"Etcd: {optionsError}";
    }

    public IJoinableMembershipProvider CreateProvider(
        Member self, string clusterName, IMemberProbe probe, ILoggerFactory loggers, TimeProvider time) =>
        new EtcdMembership(self, CreateOptions(clusterName), probe, loggers, time);

    private EtcdOptions CreateOptions(string cluster) => _options with { Endpoints = [.. Uris], Cluster = cluster };

    private static Uri? ParseUri(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && uri.Scheme is "http" or "https" ? uri : null;
}
