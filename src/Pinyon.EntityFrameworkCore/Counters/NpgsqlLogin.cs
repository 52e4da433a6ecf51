using System.Data.Common;
using System.Net.Security;
using System.Reflection;
using System.Security.Cryptography.X509Certificates;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The settings and credentials with which one of Npgsql's connections would log in now. Immutable.</summary>
/// <remarks>
/// Npgsql's public <c>CloneWithAsync</c> does not suffice. It loses the root certificates, cannot create a replication
/// connection, and leaves a data source in the process for each password, which an access token changes all the time.
/// This class therefore copies the login from internal members of Npgsql, so check those with each version.
/// </remarks>
internal sealed class NpgsqlLogin
{
    private const BindingFlags Internal = BindingFlags.Instance | BindingFlags.NonPublic;

    private static readonly PropertyInfo? Source =
        Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetProperty("NpgsqlDataSource", Internal);

    private static readonly PropertyInfo? ConnectionTls =
        Type.GetType("Npgsql.NpgsqlConnection, Npgsql")?.GetProperty("SslClientAuthenticationOptionsCallback");

    private static readonly MethodInfo? GetPassword = Type.GetType("Npgsql.NpgsqlDataSource, Npgsql")
        ?.GetMethod("GetPassword", Internal, [typeof(bool), typeof(CancellationToken)]);

    private static readonly PropertyInfo? SourcePassword =
        Type.GetType("Npgsql.NpgsqlDataSource, Npgsql")?.GetProperty("Password");

    private static readonly PropertyInfo? SourceTls = Type.GetType("Npgsql.NpgsqlDataSource, Npgsql")
        ?.GetProperty("SslClientAuthenticationOptionsCallback", Internal);

    private static readonly PropertyInfo? SourceSecurity =
        Type.GetType("Npgsql.NpgsqlDataSource, Npgsql")?.GetProperty("TransportSecurityHandler", Internal);

    private static readonly PropertyInfo? SecurityRoots =
        Type.GetType("Npgsql.Internal.RealTransportSecurityHandler, Npgsql")?.GetProperty("RootCertificatesCallback");

    /// <summary>Whether this version of Npgsql has the internal members that this class reads.</summary>
    public static bool IsSupported { get; } =
        !new MemberInfo?[] { Source, GetPassword, SourceTls, SourceSecurity, SecurityRoots }.Contains(null);

    /// <summary>The connection string, which usually lacks the password.</summary>
    public required string ConnectionString { get; init; }

    /// <summary>The password, or null if Npgsql looks for it in the environment, or needs none.</summary>
    public string? Password { get; init; }

    public Action<SslClientAuthenticationOptions>? ConfigureTls { get; private init; }

    public Func<X509Certificate2Collection>? GetRootCertificates { get; private init; }

    /// <summary>Returns the login of a connection, for which it calls any password provider.</summary>
    public static async Task<NpgsqlLogin> ReadAsync(DbConnection connection, CancellationToken token)
    {
        if (!IsSupported) throw new NotSupportedException("Pinyon cannot read the login of this version of Npgsql.");

        object source = Source!.GetValue(connection)
            ?? throw new InvalidOperationException("The context has no connection string outside a request.");
        object? security = SourceSecurity!.GetValue(source);
        bool hasTls = SecurityRoots!.DeclaringType!.IsInstanceOfType(security);
        return new NpgsqlLogin
        {
            ConnectionString = connection.ConnectionString,
            Password = await (ValueTask<string?>)GetPassword!.Invoke(source, [true, token])!,
            ConfigureTls = (Action<SslClientAuthenticationOptions>?)
                (ConnectionTls!.GetValue(connection) ?? SourceTls!.GetValue(source)),
            GetRootCertificates = hasTls ? (Func<X509Certificate2Collection>?)SecurityRoots.GetValue(security) : null,
        };
    }

    /// <summary>Gives the credentials to a closed connection to one host.</summary>
    /// <param name="connection">
    /// A connection whose string only Pinyon uses, because all connections with that string get the credentials.
    /// </param>
    public void ApplyTo(DbConnection connection)
    {
        object? source = Source!.GetValue(connection);
        SourcePassword!.SetValue(source, Password);
        ConnectionTls!.SetValue(connection, ConfigureTls);
        SecurityRoots!.SetValue(SourceSecurity!.GetValue(source), GetRootCertificates);
    }
}
