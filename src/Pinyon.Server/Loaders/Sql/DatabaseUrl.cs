using System.Data.Common;
using System.Text.RegularExpressions;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// Reads the URL of a database, such as <c>postgres://USER:PASSWORD@HOST:PORT/NAME?sslmode=require</c>, into the
/// settings of its driver.
/// </summary>
/// <remarks>
/// The grammar is that of libpq, which <see cref="Uri"/> cannot parse: every part is optional, there can be several
/// hosts, and a password can contain <c>?</c> and <c>#</c>. Each part is the default of a parameter, such as
/// <c>host</c>. No error quotes a value, because a mistake can move the password into any part.
/// </remarks>
internal static partial class DatabaseUrl
{
    private const string EncodingAdvice = "the user, the password and the database's name must be percent-encoded";
    private const string KeywordFormError = "has settings that are separated by spaces; use a URL or semicolons";

    /// <summary>Returns the kind of database for a URL's scheme, or null.</summary>
    public static DatabaseKind? GetKind(string scheme) => scheme.ToLowerInvariant() switch
    {
        "postgres" or "postgresql" => DatabaseKind.Postgres,
        "mysql" or "mariadb" => DatabaseKind.MySql,
        _ => null,
    };

    /// <summary>Fills a driver's empty settings from a URL of the given kind, or from a connection string.</summary>
    /// <exception cref="UriFormatException">The URL is unusable. The message follows the name of a setting.</exception>
    public static void Apply(string text, DatabaseKind kind, DbConnectionStringBuilder settings)
    {
        if (text.Split("://", 2) is not [var scheme, var rest] || GetKind(scheme) != kind)
        {
            if (KeywordForm().IsMatch(text)) throw new UriFormatException(KeywordFormError);
            settings.ConnectionString = text;
            return;
        }

        Match url = Grammar().Match(rest);
        if (!url.Success) throw new UriFormatException($"has a malformed URL; {EncodingAdvice}");

        OrderedDictionary<string, string> parameters = ReadParameters(url);
        CombineHostsAndPorts(parameters, kind);
        foreach ((string name, string value) in parameters)
        {
            if (DatabaseParameters.Translate(kind, name, value) is not var (setting, settingValue)) continue;
            try
            {
                settings[setting] = settingValue;
            }
            catch (Exception exception) when (exception is ArgumentException or FormatException or OverflowException)
            {
                throw Refuse(name, url.Groups["query"].Value);
            }
        }
    }

    /// <summary>Returns the decoded parts and parameters that are not empty. The last of a name wins.</summary>
    private static OrderedDictionary<string, string> ReadParameters(Match url)
    {
        var parameters = new OrderedDictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        Set("host", string.Join(',', url.Groups["host"].Captures.Select(host => NormalizeHost(host.Value))));
        Set("port", string.Join(',', url.Groups["port"].Captures));
        foreach (string name in (string[])["dbname", "user", "password"]) Set(name, url.Groups[name].Value);
        string query = url.Groups["query"].Value;
        foreach (string parameter in query.Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            if (parameter.Split('=', 2) is not [var name, var value]) throw Refuse(parameter, query);
            Set(Uri.UnescapeDataString(name), value);
        }

        return parameters;

        void Set(string name, string value)
        {
            if (value.Length > 0) parameters[name] = Uri.UnescapeDataString(value);
        }
    }

    // All spellings of a host give the origin one identity. An encoded host is the case-sensitive path of a socket.
    private static string NormalizeHost(string host) =>
        !host.Contains('%') && Uri.TryCreate($"db://{host}", UriKind.Absolute, out Uri? url)
            ? url.DnsSafeHost
            : host.Trim('[', ']');

    // A URL has a list of ports. The drivers have one port, and Npgsql also accepts a port after each host.
    private static void CombineHostsAndPorts(OrderedDictionary<string, string> parameters, DatabaseKind kind)
    {
        if (!parameters.ContainsKey("host") && parameters.Remove("hostaddr", out string? address))
        {
            parameters["host"] = address;
        }

        string[] hosts = parameters.GetValueOrDefault("host", "").Split(',');
        if (kind is DatabaseKind.Postgres && hosts.Contains("") && !parameters.ContainsKey("server"))
        {
            throw new UriFormatException("has a URL without a host; for a socket, add the parameter host=DIRECTORY");
        }

        parameters.Remove("port", out string? list);
        string[] ports = (list ?? "").Split(',');
        if (ports.Distinct().Count() == 1)
        {
            if (ports[0].Length > 0) parameters["port"] = ports[0];
            return;
        }

        if (kind is not DatabaseKind.Postgres || ports.Length != hosts.Length) throw Refuse("port", query: "");
        parameters["host"] = string.Join(',', hosts.Zip(ports, (host, port) => port is "" ? host : Join(host, port)));

        // The driver finds no port after the path of a socket that has colons.
        static string Join(string host, string port)
        {
            if (Uri.CheckHostName(host) is UriHostNameType.IPv6) return $"[{host}]:{port}";
            return host.Contains(':') ? throw Refuse("port", query: "") : $"{host}:{port}";
        }
    }

    // An unknown name can be the end of a password that has an unencoded '&', '/' or '?'.
    private static UriFormatException Refuse(string name, string query)
    {
        bool mayHavePassword = PasswordInQuery().IsMatch(query);
        return new(mayHavePassword && !LibpqName().IsMatch(name)
            ? $"has a URL with a parameter that is not supported, and may be a part of the password; {EncodingAdvice}"
            : $"has a URL whose parameter '{SecretRedactor.RedactName(name)}' is not supported, or not with its value");
    }

    [GeneratedRegex(
        """
        ^(?: (?!(?:\[[^\]]*\]|[^:@/?]*)(?::\d*)?\?[\w-]+=)          # unless the @ is in the query, as in host?user=a@b
             (?<user>[^:@/]*) (?::(?<password>[^@/]*))? @ )?
        (?<host>\[[^\]@/]+\]|[^\[:@/?,\#]*) (?::(?<port>\d*)|(?<port>))
        (?:, (?<host>\[[^\]@/]+\]|[^\[:@/?,\#]*) (?::(?<port>\d*)|(?<port>)) )*
        (?:(?>/+) (?<dbname>[^@?]*))?                               # with an @, it would be the end of a password
        (?:\? (?<query>.*))? \z
        """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture,
        1000)]
    private static partial Regex Grammar();

    /// <summary>Matches psql's <c>host=h port=5432</c>, which a driver would take for one setting.</summary>
    [GeneratedRegex(@"^\s*host\s*=[^;]*\s\w+\s*=|^[^;=]*=[^;]*\s\w+\s*=[^;]*\z", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex KeywordForm();

    [GeneratedRegex("@|(?:password|pwd)=", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex PasswordInQuery();

    /// <summary>Matches the parameters of libpq that can be refused.</summary>
    [GeneratedRegex(
        """
        ^(?: service | hostaddr | port | replication | require(?:peer|ssl) | gss(?:encmode|lib|delegation)
           | ssl(?:mode|crl|crldir|certmode|sni|keylogfile) | (?:ssl_)?m(?:in|ax)_protocol_version | connect_timeout
           | scram_(?:client|server)_key | oauth_(?:issuer|scope|client_id|client_secret) )\z
        """,
        RegexOptions.IgnorePatternWhitespace,
        1000)]
    private static partial Regex LibpqName();
}
