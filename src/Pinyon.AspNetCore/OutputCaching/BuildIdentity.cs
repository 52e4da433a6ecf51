using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Security.Cryptography;
using System.Text;

namespace Pinyon.AspNetCore.OutputCaching;

/// <summary>Identifies the build of the running application, by a hash of the files that decide its markup.</summary>
/// <remarks>
/// The files are the application's assemblies and their translations, or the executable of a single-file or native
/// application, and the manifest with the fingerprints of the static assets. Paths, file times and the shared framework
/// do not count, so all instances of one build agree. The list does not depend on which assemblies are loaded yet.
/// </remarks>
internal static class BuildIdentity
{
    private const int Length = 8;

    /// <summary>The identity, as 16 hexadecimal digits.</summary>
    public static string Current => field ??= Compute(AppContext.BaseDirectory);

    [UnconditionalSuppressMessage("SingleFile", "IL3000", Justification = "An empty location means a single file.")]
    private static bool IsSingleFile => Assembly.GetEntryAssembly() is { Location: "" };

    private static string Compute(string folder)
    {
        string[] assemblies = (AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES") as string ?? "")
            .Split(Path.PathSeparator);
        List<string> parts =
        [
            .. assemblies.Where(path => path.StartsWith(folder, StringComparison.OrdinalIgnoreCase))
                .Concat(FindFiles(folder, "*.resources.dll", depth: 1))
                .Select(path => Describe(path, ReadModuleId)),
            .. FindFiles(folder, "*.staticwebassets.endpoints.json", depth: 0).Select(path => Describe(path, Hash)),
        ];
        if (IsSingleFile && Environment.ProcessPath is { } executable) parts.Add(Describe(executable, Hash));

        parts.Sort(StringComparer.Ordinal);
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', parts))), 0, Length);
    }

    private static IEnumerable<string> FindFiles(string folder, string pattern, int depth) => Directory.Exists(folder)
        ? Directory.EnumerateFiles(
            folder, pattern, new EnumerationOptions { RecurseSubdirectories = depth > 0, MaxRecursionDepth = depth })
        : [];

    private static string Describe(string path, Func<Stream, string> identify)
    {
        try
        {
            using FileStream file = File.OpenRead(path);
            return identify(file);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or BadImageFormatException)
        {
            // A listed assembly can be absent, and an executable need not be readable.
            var file = new FileInfo(path);
            return file.Exists ? $"{file.Name} {file.Length} {file.LastWriteTimeUtc.Ticks}" : "";
        }
    }

    // The compiler derives a module's ID from its whole content, so the rest of the file need not be read.
    private static string ReadModuleId(Stream assembly)
    {
        using var image = new PEReader(assembly);
        if (!image.HasMetadata) return "";
        MetadataReader metadata = image.GetMetadataReader();
        return metadata.GetGuid(metadata.GetModuleDefinition().Mvid).ToString();
    }

    private static string Hash(Stream file) => Convert.ToHexString(SHA256.HashData(file));
}
