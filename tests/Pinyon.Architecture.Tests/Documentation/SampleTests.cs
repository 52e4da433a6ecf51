using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace Pinyon.Architecture.Tests.Documentation;

/// <summary>Every C# sample of the documentation compiles against the libraries as they are.</summary>
public sealed class SampleTests
{
    private const string Before = """
        using System; using System.Collections.Generic; using System.Net; using System.Threading;
        using System.Linq; using System.Text.RegularExpressions; using System.Threading.Tasks;
        using System.Net.Http; using System.Net.Http.Json;
        using Microsoft.AspNetCore.Builder; using Microsoft.EntityFrameworkCore;
        using Microsoft.Extensions.DependencyInjection;
        using Microsoft.Extensions.Hosting; using Microsoft.Extensions.Logging;
        using Microsoft.Extensions.Caching.Hybrid; using Microsoft.Extensions.Caching.Memory; using Pinyon;
        using Pinyon.Advanced; using Pinyon.Batching; using Pinyon.Membership; using Pinyon.Monitoring;

        internal sealed class AppDbContext : DbContext;

        internal static class Sample
        {
            internal static async Task RunAsync(
                WebApplicationBuilder builder, WebApplication app, PinyonHybridCache hybrid, IMemoryCache memoryCache)
            {
        """;

    private const string After = "} }";

    /// <summary>The implicit usings of the Web SDK.</summary>
    private const string WebSdkUsings = """
        global using System; global using System.Collections.Generic; global using System.IO;
        global using System.Linq; global using System.Net.Http; global using System.Net.Http.Json;
        global using System.Threading; global using System.Threading.Tasks;
        global using Microsoft.AspNetCore.Builder; global using Microsoft.AspNetCore.Hosting;
        global using Microsoft.AspNetCore.Http; global using Microsoft.AspNetCore.Routing;
        global using Microsoft.Extensions.Configuration; global using Microsoft.Extensions.DependencyInjection;
        global using Microsoft.Extensions.Hosting; global using Microsoft.Extensions.Logging;
        """;

    public static TheoryData<string, string> Samples =>
        [.. from page in Pages
            let samples = SamplesOf(File.ReadAllText(page)).Where(text => !IsProgram(text)).ToLookup(DeclaresTypes)
            from sample in samples[false].DefaultIfEmpty("")
            let text = Before + sample + After + string.Concat(samples[true])
            where text.Length > Before.Length + After.Length
            select (Path.GetRelativePath(SourceTree.Current.Root, page), text)];

    private static IEnumerable<string> Pages =>
    [
        .. Directory.EnumerateFiles(SourceTree.Current.Root, "*.md"),
        .. Directory.EnumerateFiles(Path.Combine(SourceTree.Current.Root, "docs"), "*.md", SearchOption.AllDirectories),
        Path.Combine(SourceTree.Current.Root, "samples", "Shop", "README.md"),
        Path.Combine(SourceTree.Current.Root, "src", "README.md"),
    ];

    public static TheoryData<string, string> Programs =>
        [.. from page in Pages
            from program in SamplesOf(File.ReadAllText(page)).Where(IsProgram)
            select (Path.GetRelativePath(SourceTree.Current.Root, page), program)];

    [Theory]
    [MemberData(nameof(Programs))]
    public void Every_complete_program_in_the_documentation_compiles_unchanged(string page, string text) =>
        GetCompileErrors(OutputKind.ConsoleApplication, WebSdkUsings, text).ShouldBeEmpty(page);

    [Theory]
    [MemberData(nameof(Samples))]
    public void Every_code_sample_in_the_documentation_compiles(string page, string text) =>
        GetCompileErrors(text).ShouldBeEmpty(page);

    [Fact]
    public void A_sample_that_uses_an_unknown_name_fails_to_compile() =>
        GetCompileErrors(Before + "await new Group().TryGetAsnyc();" + After).ShouldNotBeEmpty();

    /// <summary>Returns the samples of a page. A program that is followed only by types includes those types.</summary>
    private static string[] SamplesOf(string text)
    {
        string[] samples = [.. text.Split("```csharp\n").Skip(1).Select(part => part.Split("```")[0])];
        bool isOneProgram = samples is [var first, .. var rest] && IsProgram(first) && rest.All(DeclaresTypes);
        return isOneProgram ? [string.Concat(samples)] : samples;
    }

    /// <summary>Returns whether a sample declares types, which the other samples of its page may use.</summary>
    private static bool DeclaresTypes(string sample) => sample.StartsWith("public ", StringComparison.Ordinal);

    /// <summary>Returns whether a sample is a complete Program.cs.</summary>
    private static bool IsProgram(string sample) => sample.StartsWith("using ", StringComparison.Ordinal);

    private static IEnumerable<string> GetCompileErrors(string text) =>
        GetCompileErrors(OutputKind.DynamicallyLinkedLibrary, text);

    private static IEnumerable<string> GetCompileErrors(OutputKind kind, params string[] texts) => CSharpCompilation
        .Create(
            "sample",
            texts.Select(text => CSharpSyntaxTree.ParseText(text)),
            ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
                .Split(Path.PathSeparator)
                .Select(path => MetadataReference.CreateFromFile(path)),
            new CSharpCompilationOptions(kind))
        .GetDiagnostics()
        .Where(fault => fault.Severity is DiagnosticSeverity.Error)
        .Select(fault => fault.ToString());
}
