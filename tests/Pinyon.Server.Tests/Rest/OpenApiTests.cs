using System.Reflection;
using System.Text.Json;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Emit;
using Microsoft.Extensions.DependencyInjection;
using NJsonSchema.CodeGeneration.CSharp;
using NSwag.CodeGeneration.CSharp;
using Pinyon.Server.Rest;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Rest;

/// <summary>Tests the OpenAPI document of the REST API.</summary>
public sealed class OpenApiTests(RestServer server) : IClassFixture<RestServer>
{
    /// <summary>A program that uses the generated client, and returns what it has seen.</summary>
    private const string Program = """
        using System; using System.IO; using System.Linq; using System.Net.Http; using System.Threading.Tasks;
        using Generated;

        public static class Program
        {
            public static async Task<string> RunAsync(Uri node)
            {
                const string group = "default";
                var client = new Client(new HttpClient { BaseAddress = node });
                var file = new FileParameter(new MemoryStream("hello"u8.ToArray()), null, "text/plain");
                await client.SetAsync(group: group, key: "a/松", body: file, ttl: "1h", tag: ["x", "y"]);
                using FileResponse value = await client.GetAsync(group, "a/松", range: "bytes=1-3");
                string text = new StreamReader(value.Stream).ReadToEnd();
                await client.HeadAsync(group, "a/松");
                await client.ChangeExpirationAsync(group, "a/松", ttl: "none");

                long sum = (await client.IncrementAsync(group, "n", by: 5)).Value;
                await client.BatchSetAsync(group, new() { Entries = [new() { Key = "b", Value = [1, 2] }] });
                var batch = await client.BatchGetAsync(group, new() { Keys = ["b", "c"] });
                if (batch.Results.First().Error is { } error) return error.Code;
                await client.InvalidateAsync(group, tag: "y");
                await client.DeleteAsync(group, "n");
                var page = await client.ScanEntriesAsync(group, count: 10_000);
                await client.AnalyzeAsync(group);
                var report = await client.ExplainAsync(group, "b");
                try
                {
                    await client.GetAsync(group, "c", lease: "1s");
                    return "no error";
                }
                catch (ApiException<Problem> miss)
                {
                    return $"{text} {sum} {batch.Results.First().Value[1]} {page.Entries.Single().Key} {report.Found} "
                        + $"{miss.Result.Code} {miss.Headers.ContainsKey("Pinyon-Lease")}";
                }
            }
        }
        """;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_document_lists_the_parameters_and_errors_of_every_operation()
    {
        JsonElement document = (await server.Client.SendAsync("GET /v1/openapi.json")).ShouldHaveStatus(200).Json;

        foreach (RestOperation row in server.App.Services.GetServices<IRestEndpoints>().SelectMany(e => e.Operations))
        {
            JsonElement operation =
                document.GetProperty("paths").GetProperty(row.Path).GetProperty(row.Method.ToLowerInvariant());
            operation.GetProperty("operationId").GetString().ShouldBe(row.Name);
            operation.TryGetProperty("requestBody", out _).ShouldBe(row.RequestType is not null, row.Name);
            operation.GetProperty("responses").TryGetProperty("401", out _).ShouldBeTrue(row.Name);
            foreach (RestParameter parameter in row.Parameters)
            {
                operation.GetProperty("parameters").EnumerateArray()
                    .Select(each => each.GetProperty("name").GetString()).ShouldContain(parameter.Name);
            }
        }

        document.GetProperty("components").GetProperty("schemas").GetProperty("BatchSetEntry")
            .GetProperty("properties").GetProperty("value").GetProperty("format").GetString().ShouldBe("byte");
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_client_generated_from_the_document_works_against_a_real_server()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync(1, "--memory", "64MB");
        using var http = new RestClient(cluster.Nodes[0].Http);
        string json = (await http.SendAsync("GET /v1/openapi.json")).ShouldHaveStatus(200).Text;
        var settings = new CSharpClientGeneratorSettings
        {
            UseBaseUrl = false,
            GenerateOptionalParameters = true,
            CSharpGeneratorSettings = { Namespace = "Generated", JsonLibrary = CSharpJsonLibrary.SystemTextJson },
        };

        NSwag.OpenApiDocument document = await NSwag.OpenApiDocument.FromJsonAsync(json, Cancellation);
        Assembly program = Compile(new CSharpClientGenerator(document, settings).GenerateFile(), Program);
        var run = (Task<string>)program.GetType("Program")!.GetMethod("RunAsync")!.Invoke(null, [http.Node])!;

        (await run).ShouldBe("ell 5 2 b True key_not_found True");
    }

    private static Assembly Compile(params string[] sources)
    {
        string framework = Path.GetDirectoryName(typeof(object).Assembly.Location)!;
        IEnumerable<MetadataReference> references = ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
            .Split(Path.PathSeparator)
            .Where(path => Path.GetDirectoryName(path) == framework)
            .Select(path => MetadataReference.CreateFromFile(path));
        using var assembly = new MemoryStream();
        EmitResult result = CSharpCompilation.Create(
                "GeneratedClient",
                sources.Select(source => CSharpSyntaxTree.ParseText(source, cancellationToken: Cancellation)),
                references,
                new CSharpCompilationOptions(OutputKind.DynamicallyLinkedLibrary))
            .Emit(assembly, cancellationToken: Cancellation);
        result.Diagnostics.Where(diagnostic => diagnostic.Severity is DiagnosticSeverity.Error).ShouldBeEmpty();
        return Assembly.Load(assembly.ToArray());
    }
}
