using System.Collections.Immutable;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Etcd;
using Pinyon.Server.Access;
using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;
using Pinyon.Server.Configuration.Values;
using static Pinyon.Server.Configuration.Sources.SettingReader;

namespace Pinyon.Server.Configuration;

/// <summary>Reads how clients and members are known, and tries the files.</summary>
/// <param name="settings">Finds the settings.</param>
/// <param name="directory">Where relative names of files begin.</param>
/// <param name="faults">Receives a sentence for everything that is wrong.</param>
internal sealed class SecurityReader(SettingReader settings, string directory, List<string> faults)
{
    public HttpSecurity ReadHttp()
    {
        Reading<string> certificate = settings.Read(Settings.HttpCert);
        Reading<string> key = settings.Read(Settings.HttpKey);
        HttpCertificateFiles? files = null;
        if (certificate.IsGood && key.IsGood)
        {
            files = new HttpCertificateFiles(PathOf(certificate), PathOf(key));
            Try(certificate, () => new HttpsCertificateProvider(files, NullLogger.Instance, TimeProvider.System));
        }
        else if (certificate.IsGood || key.IsGood)
        {
            (string given, string missing) = certificate.IsGood
                ? (certificate.Subject, key.Subject)
                : (key.Subject, certificate.Subject);
            faults.Add($"{given} needs {missing} too");
        }

        Reading<string> tokens = settings.Read(Settings.Tokens);
        string? list = tokens.IsGood ? PathOf(tokens) : null;
        Try(tokens, () => new TokenAuthenticator(list, NullLogger.Instance, TimeProvider.System));
        return new HttpSecurity(files, list);
    }

    /// <remarks>The rules are the library's; it reads the files too, and would wait for a pipe.</remarks>
    public PeerSecurity ReadPeers()
    {
        int before = faults.Count;
        string? secret = ReadSecretFile();
        string? certificate = CheckedPathOf(settings.Read(MemberSettings.PeerCert));
        string? key = CheckedPathOf(settings.Read(MemberSettings.PeerKey));
        string? authority = CheckedPathOf(settings.Read(MemberSettings.PeerCa));
        PeerCertificateFiles? files = (certificate ?? key ?? authority) is null
            ? null
            : new PeerCertificateFiles(certificate ?? "", key ?? "", authority ?? "");

        // Without a default, so that advice names the bare flag.
        bool isInsecure = settings.Read(MemberSettings.InsecurePeers, fallback: null, "").Value;
        return faults.Count > before
            ? new PeerSecurity(null, null, IsInsecure: true)
            : new PeerSecurity(secret, files, isInsecure);
    }

    /// <summary>Reads how etcd and this node know each other; null: there is no etcd.</summary>
    public EtcdOptions? ReadEtcd(Reading<ImmutableArray<Uri>> endpoints, Reading<string> cluster)
    {
        int before = faults.Count;
        string? authority = CheckedPathOf(settings.Read(MemberSettings.EtcdCa));
        string? certificate = CheckedPathOf(settings.Read(MemberSettings.EtcdCert));
        string? key = CheckedPathOf(settings.Read(MemberSettings.EtcdKey));
        if (!endpoints.IsGood || !cluster.IsGood || faults.Count > before) return null;
        var options = new EtcdOptions
        {
            Endpoints = endpoints.Value,
            Cluster = cluster.Value,
            CaCertificateFile = authority,
            CertificateFile = certificate,
            KeyFile = key,
        };
        if (options.Validate() is { } fault) faults.Add($"{endpoints.Subject} cannot be used: {fault.TrimEnd('.')}");
        return options;
    }

    private string? ReadSecretFile()
    {
        Reading<string> file = settings.Read(MemberSettings.PeerSecretFile);
        Reading<bool> make = settings.Read(MemberSettings.GenerateSecret);
        if (make.Value && !file.IsGood) faults.Add($"{make.Subject} needs {file.Subject} too");
        bool makes = make.Value && !settings.Read(GroupSettings.Check).Value;   // a check changes nothing
        if (makes && file.IsGood && SecretFileGenerator.WriteIfMissing(PathOf(file)) is { } problem)
        {
            faults.Add($"{make.Subject} cannot write the secret: {problem}");
            return null;
        }

        return CheckedPathOf(file);
    }

    private string PathOf(Reading<string> file) => Path.GetFullPath(Path.Combine(directory, file.Value));

    private string? CheckedPathOf(Reading<string> file)
    {
        if (!file.IsGood) return null;
        string path = PathOf(file);
        Parsed<byte[]> content = SmallFile.Read(path);
        faults.AddRange(content.Problems.Select(problem => $"{file.Subject} names {path}, which {problem}"));
        return path;
    }

    private void Try(Reading<string> file, Func<IDisposable> use)
    {
        try
        {
            use().Dispose();
        }
        catch (InvalidDataException fault)
        {
            faults.Add($"{file.Subject} cannot be used: {fault.Message.TrimEnd('.')}");
        }
    }
}
