using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Hosting;
using Pinyon.EntityFrameworkCore.Discovery;

namespace Pinyon;

/// <summary>Extension methods for <see cref="PinyonBuilder"/> that form a cluster through a database.</summary>
public static class PinyonBuilderDatabaseDiscoveryExtensions
{
    /// <summary>
    /// Lets the instances of the application find and authenticate each other through a table in the database of
    /// <typeparamref name="TContext"/>. They need no further settings, but must reach each other's peer port, which is
    /// the first free TCP port from 7946 to 7955.
    /// </summary>
    /// <typeparam name="TContext">
    /// A registered context that can connect outside a request, does not share its <c>DbConnection</c>, and does not
    /// depend on the cache. Otherwise the application fails to start. Only its connection settings are used.
    /// </typeparam>
    /// <param name="builder">The builder of the node.</param>
    /// <param name="table">The table's name. It is created once the database has another table.</param>
    /// <param name="schema">The table's schema, or null for the default of the connection.</param>
    /// <returns>The same builder, for chaining.</returns>
    /// <remarks>
    /// Whoever can write the table and reach a peer port can join, unless a peer secret or certificate is configured.
    /// The call has no effect in the Development environment, in tests and EF Core's tools, with a provider that is not
    /// relational, and if servers or another kind of discovery are configured. If <c>JoinLocal</c> is false instead,
    /// the application fails to start, but a test that builds its own host runs without discovery. The model is
    /// Orleans' membership table.
    /// </remarks>
    /// <example>
    /// <code>
    /// builder.AddPinyon().AddHybridCache().AddEntityFrameworkCore&lt;Shop&gt;().UseDatabaseDiscovery&lt;Shop&gt;();
    /// </code>
    /// </example>
    [RequiresUnreferencedCode(MemberContext.DynamicCodeWarning)]
    [RequiresDynamicCode(MemberContext.DynamicCodeWarning)]
    public static PinyonBuilder UseDatabaseDiscovery<TContext>(
        this PinyonBuilder builder, string table = MemberTableName.DefaultName, string? schema = null)
        where TContext : DbContext
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrWhiteSpace(table);
        if (schema is not null) ArgumentException.ThrowIfNullOrWhiteSpace(schema);

        var name = new MemberTableName(table, schema);
        builder.Services.AddSingleton(name);
        builder.Options.PostConfigure<IServiceProvider>((options, services) =>
        {
            options.Database = new(new ContextMemberTable(services, typeof(TContext), name), ReasonToSkip: null);
            if (FindReasonToSkip(services.GetService<IHostEnvironment>()) is { } reason) options.SkipDatabase(reason);
        });
        return builder;
    }

    private static string? FindReasonToSkip(IHostEnvironment? host)
    {
        if (EF.IsDesignTime) return "an EF Core tool runs the application";
        if (host is null) return null;
        if (host.IsDevelopment()) return "the environment is Development";

        string? program = Assembly.GetEntryAssembly()?.GetName().Name;
        bool isOwnProcess = program == host.ApplicationName || HostProcess.IsApplication(host);
        return isOwnProcess ? null : $"the program is {program}, and not {host.ApplicationName}";
    }
}
