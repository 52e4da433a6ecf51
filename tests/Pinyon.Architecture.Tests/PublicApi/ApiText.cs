using System.Reflection;
using PublicApiGenerator;

namespace Pinyon.Architecture.Tests.PublicApi;

/// <summary>Renders the public API of a library as C# without method bodies.</summary>
internal static class ApiText
{
    // The generator leaves out namespaces that begin with System or Microsoft unless told otherwise.
    private static readonly ApiGeneratorOptions Options = new()
    {
        DenyNamespacePrefixes = [],
        IncludeAssemblyAttributes = false,
    };

    public static string Write(Assembly library) => library.GeneratePublicApi(Options).ReplaceLineEndings("\n") + "\n";
}
