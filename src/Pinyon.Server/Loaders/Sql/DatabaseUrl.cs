using System.Data.Common;

namespace Pinyon.Server.Loaders.Sql;

/// <summary>
/// Converts the URL of a database, such as <c>postgres://USER:PASSWORD@HOST:PORT/NAME?sslmode=require</c>, to the
/// connection string that its driver expects.
/// </summary>
internal static class DatabaseUrl
{
    /// <summary>Returns the kind of database for a URL's scheme, or null.</summary>
    public static DatabaseKind? GetKind(string scheme) => scheme.ToLowerInvariant() switch
    {
        "postgres" or "postgresql" => DatabaseKind.Postgres,
        "mysql" or "mariadb" => DatabaseKind.MySql,
        _ => null,
    };

    /// <summary>Returns the connection string for a URL of the given kind, and any other text unchanged.</summary>
    /// <exception cref="UriFormatException">The URL is malformed.</exception>
    public static string ToConnectionString(string text, DatabaseKind kind)
    {
        if (text.Split("://", 2) is not [var scheme, _] || GetKind(scheme) != kind) return text;

        // An unencoded '#' or '/' in a password would turn the password's beginning into the port.
        var url = new Uri(text);
        if (url.Fragment.Length > 0 || url.AbsolutePath.Contains('@', StringComparison.Ordinal))
        {
            throw new UriFormatException("A special character is not percent-encoded.");
        }

        var settings = new DbConnectionStringBuilder();
        string[] user = url.UserInfo.Split(':', 2);
        Set("Host", url.DnsSafeHost);
        Set("Port", url.Port > 0 ? $"{url.Port}" : "");
        Set("Database", url.AbsolutePath.TrimStart('/'));
        Set("Username", user[0]);
        Set("Password", user.ElementAtOrDefault(1) ?? "");
        foreach (string parameter in url.Query.TrimStart('?').Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            string[] pair = parameter.Split('=', 2);
            string name = GetDriverName(pair[0]);
            string value = pair.ElementAtOrDefault(1) ?? "";
            Set(name, name is "SslMode" ? GetSslMode(value) : value);
        }

        return settings.ConnectionString;

        void Set(string name, string value)
        {
            if (value.Length > 0) settings[name] = Uri.UnescapeDataString(value);
        }
    }

    // Other parameters differ only by their underscores, such as application_name. The driver refuses unknown ones.
    private static string GetDriverName(string parameter) => parameter.ToLowerInvariant() switch
    {
        "host" => "Host",
        "user" => "Username",
        "dbname" => "Database",
        "sslmode" or "ssl-mode" => "SslMode",
        "sslrootcert" => "Root Certificate",
        "sslcert" => "SSL Certificate",
        "sslkey" => "SSL Key",
        "connect_timeout" => "Timeout",
        "target_session_attrs" => "Target Session Attributes",
        _ => parameter.Replace('_', ' '),
    };

    private static string GetSslMode(string mode) => string.Concat(mode.Split('-', '_')).ToLowerInvariant() switch
    {
        "verifyidentity" => "verifyfull",
        string name => name,
    };
}
