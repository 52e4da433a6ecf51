using System.Reflection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Tells the process of a deployed application from a test or a tool that runs its startup code.</summary>
internal static class HostProcess
{
    /// <summary>The programs of EF Core's tools and migration bundles, and of the OpenAPI generators.</summary>
    private static readonly string[] Tools =
        ["ef", "efbundle", "GetDocument.Insider", "dotnet-swagger", "NSwag.AspNetCore.Launcher"];

    /// <summary>The beginnings of the names of the assemblies that run tests.</summary>
    private static readonly string[] TestRunners =
    [
        "Microsoft.Testing.Platform", "Microsoft.TestPlatform.", "Microsoft.VisualStudio.TestPlatform.", "xunit.core",
        "xunit.v3.core", "nunit.framework", "Expecto", "Fixie",
    ];

    /// <summary>Returns whether the application is the program that this process runs.</summary>
    public static bool IsApplication(IHostEnvironment host) =>
        IsApplication(host.ApplicationName, Assembly.GetEntryAssembly(), AppDomain.CurrentDomain.GetAssemblies());

    /// <inheritdoc cref="IsApplication(IHostEnvironment)"/>
    /// <param name="name">The application's name.</param>
    /// <param name="program">The entry assembly, or null in a native host.</param>
    /// <param name="loaded">The assemblies of the process.</param>
    public static bool IsApplication(string name, Assembly? program, Assembly[] loaded)
    {
        // A test that builds its own host, and a tool whose arguments the application ignores, leave the application
        // with the name of the entry assembly. Any other host names it after the program that the host has loaded.
        if (program is null || Tools.Contains(GetName(program))) return false;
        return !Array.Exists(loaded, assembly => RunsTests(GetName(assembly)) || IsHostedProgram(assembly));

        bool IsHostedProgram(Assembly assembly) =>
            assembly != program && GetName(assembly) == name && assembly.EntryPoint is not null;
    }

    private static string GetName(Assembly assembly) => assembly.GetName().Name ?? "";

    private static bool RunsTests(string assembly) =>
        Array.Exists(TestRunners, runner => assembly.StartsWith(runner, StringComparison.Ordinal));
}
