namespace Pinyon.Server.Loaders.Sql;

/// <summary>Translates the parameters of a database URL to the settings of its driver.</summary>
/// <remarks>
/// A row matches <c>name</c> or <c>name=value</c>, and yields <c>setting</c> or <c>setting=value</c>. A parameter
/// without a row differs from its setting only by underscores, such as <c>application_name</c>, or the driver refuses
/// it. Only a parameter that cannot make a connection safer is ignored.
/// </remarks>
internal static class DatabaseParameters
{
    private const string Ignored = "";
    private const StringComparison IgnoreCase = StringComparison.OrdinalIgnoreCase;

    private static readonly string[] AuthenticationMethods = ["Password", "MD5", "GSS", "SSPI", "ScramSHA256", "None"];

    private static readonly Dictionary<string, string> Postgres = new(StringComparer.OrdinalIgnoreCase)
    {
        ["user"] = "Username",
        ["dbname"] = "Database",
        ["connect_timeout"] = "Timeout",
        ["target_session_attrs"] = "Target Session Attributes",
        ["load_balance_hosts=random"] = "Load Balance Hosts=true",
        ["load_balance_hosts=disable"] = "Load Balance Hosts=false",
        ["ssl=true"] = "SslMode=Require",
        ["requiressl=1"] = "SslMode=Require",
        ["ssl-mode"] = "SslMode",
        ["sslrootcert"] = "Root Certificate",
        ["sslcert"] = "SSL Certificate",
        ["sslkey"] = "SSL Key",
        ["sslpassword"] = "SSL Password",
        ["sslnegotiation"] = "SSL Negotiation",

        // These values are what the loader does anyway. The driver refuses the parameters with any other value.
        ["gssencmode=disable"] = Ignored,
        ["gssencmode=prefer"] = Ignored,
        ["gssdelegation=0"] = Ignored,
        ["sslcertmode=allow"] = Ignored,
        ["sslsni=1"] = Ignored,
        ["min_protocol_version=3.0"] = Ignored,
        ["client_encoding=auto"] = Ignored,

        // A load has its own timeout, and an idle connection is closed after a minute.
        ["keepalives"] = Ignored,
        ["keepalives_idle"] = Ignored,
        ["keepalives_interval"] = Ignored,
        ["keepalives_count"] = Ignored,
        ["tcp_user_timeout"] = Ignored,

        ["fallback_application_name"] = Ignored,
        ["max_protocol_version"] = Ignored,
        ["sslcompression"] = Ignored,
    };

    private static readonly Dictionary<string, string> MySql = new(StringComparer.OrdinalIgnoreCase)
    {
        ["dbname"] = "Database",
        ["socket"] = "Server",
        ["ssl-mode"] = "SslMode",
        ["sslrootcert"] = "SslCa",
    };

    /// <summary>Returns the driver's setting for a parameter, or null if the parameter is ignored.</summary>
    public static (string Setting, string Value)? Translate(DatabaseKind kind, string name, string value)
    {
        Dictionary<string, string> rows = kind is DatabaseKind.Postgres ? Postgres : MySql;
        string? row = rows.GetValueOrDefault($"{name}={value}") ?? rows.GetValueOrDefault(name);
        if (row is Ignored) return null;
        if (row?.Split('=') is [var fixedSetting, var fixedValue]) return (fixedSetting, fixedValue);

        string setting = row ?? name.Replace('_', ' ');
        return (setting, TranslateValue(setting, value));
    }

    private static string TranslateValue(string setting, string value) => setting.ToLowerInvariant() switch
    {
        "sslmode" => string.Concat(value.Split('-', '_')).Replace("Identity", "Full", IgnoreCase),

        // The driver's names of the methods are case-sensitive.
        "require auth" => AuthenticationMethods.Aggregate(
            string.Concat(value.Split('-')), (list, method) => list.Replace(method, method, IgnoreCase)),
        _ => value,
    };
}
