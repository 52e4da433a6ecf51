using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Configuration;
using Pinyon.AspNetCore.Discovery;
using static Pinyon.AspNetCore.Configuration.ValueParsers;

namespace Pinyon.Etcd;

/// <summary>
/// Collects and validates an application's etcd settings from code and configuration, and creates the
/// <see cref="EtcdMembership"/> from them.
/// </summary>
internal sealed class EtcdDiscoveryOptions(string[] endpoints) : IServiceDiscoveryOptions, IBindableOptions
{
    private string[] _endpoints = endpoints;
    private EtcdOptions _options = new() { Endpoints = [] };

    public IReadOnlyList<HostPort> Addresses => [.. Uris.Select(uri => new HostPort(uri.IdnHost, uri.Port))];

    /// <inheritdoc cref="EtcdOptions.Peers"/>
    public IReadOnlyList<string> Peers { get; init; } = [];

    private IEnumerable<Uri> Uris => _endpoints.Select(ParseUri).OfType<Uri>();

    public void Bind(SettingReader reader)
    {
        reader.FlattenList(nameof(_options.Endpoints));
        reader.Bind(
            nameof(_options.Endpoints),
            text => ListOf(text, ServerUrl),
            urls => _endpoints = [.. urls.Select(url => url.OriginalString)]);
        reader.Bind(nameof(_options.LeaseTime), Duration, time => _options = _options with { LeaseTime = time });
        BindFile(nameof(_options.CaCertificateFile), path => _options with { CaCertificateFile = path });
        BindFile(nameof(_options.CertificateFile), path => _options with { CertificateFile = path });
        BindFile(nameof(_options.KeyFile), path => _options with { KeyFile = path });
        reader.RejectUnknownKeys();

        void BindFile(string key, Func<string, EtcdOptions> update) =>
            reader.Bind(key, FileName, path => _options = update(path));
    }

    public IEnumerable<string> Validate(string clusterName)
    {
        foreach (string text in _endpoints.Where(text => ParseUri(text) is null))
        {
            yield return $"'{SecretRedactor.Redact(text)}' is not an address like http://10.0.0.5:2379, which has no "
                + "user, password or path.";
        }

        if (Uris.Any() && CreateOptions(clusterName).Validate() is { } error)
        {
            yield return error;
        }
    }

    public IJoinableMembershipProvider CreateProvider(
        Member self, string clusterName, IMemberProbe probe, ILoggerFactory loggers, TimeProvider time) =>
        new EtcdMembership(self, CreateOptions(clusterName), probe, loggers, time);

    private EtcdOptions CreateOptions(string cluster) =>
        _options with { Endpoints = [.. Uris], Cluster = cluster, Peers = Peers };

    private static Uri? ParseUri(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out Uri? uri) && IsServerUrl(uri) ? uri : null;
}
