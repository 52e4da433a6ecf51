using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.AspNetCore.OpenApi;
using Microsoft.OpenApi;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.OpenApi;

/// <summary>Generates the OpenAPI document from the table of operations, with Microsoft.AspNetCore.OpenApi.</summary>
/// <remarks>
/// The package's services live in a temporary container, so they cost nothing at startup and are released afterwards.
/// </remarks>
internal static class OpenApiGenerator
{
    private const string DocumentName = "v1";
    private const string BearerScheme = "bearer";

    /// <summary>Returns the document as JSON, in OpenAPI 3.0, which more client generators support than 3.1.</summary>
    [SuppressMessage("ApiDesign", "RS0030", Justification = "The document is written once, and needs a stream.")]
    public static async Task<byte[]> GenerateAsync(IEnumerable<IRestEndpoints> parts, IHostEnvironment environment)
    {
        RestOperation[] operations = [.. parts.SelectMany(part => part.Operations)];
        IJsonTypeInfoResolver jsonTypes =
            JsonTypeInfoResolver.Combine([RestJsonContext.Default, .. parts.Select(part => part.JsonTypes)]);

        var services = new ServiceCollection();
        services.AddSingleton(environment);
        services.AddSingleton<IApiDescriptionGroupCollectionProvider>(new OperationDescriptions(operations));
        services.ConfigureHttpJsonOptions(json => ConfigureJson(json.SerializerOptions, jsonTypes));
        services.AddOpenApi(DocumentName, ConfigureDocument);

        await using ServiceProvider provider = services.BuildServiceProvider();
        OpenApiDocument document =
            await provider.GetRequiredKeyedService<IOpenApiDocumentProvider>(DocumentName).GetOpenApiDocumentAsync();
        using var json = new MemoryStream();
        await document.SerializeAsJsonAsync(json, OpenApiSpecVersion.OpenApi3_0);
        return json.ToArray();
    }

    private static void ConfigureJson(JsonSerializerOptions options, IJsonTypeInfoResolver jsonTypes)
    {
        options.TypeInfoResolver = jsonTypes;
        options.NumberHandling = JsonNumberHandling.Strict;
    }

    private static void ConfigureDocument(OpenApiOptions options)
    {
        options.CreateSchemaReferenceId =
            type => IsBytes(type.Type) ? null : OpenApiOptions.CreateDefaultSchemaReferenceId(type);
        options.AddSchemaTransformer((schema, context, _) =>
        {
            if (IsBytes(context.JsonTypeInfo.Type)) schema.Format = "byte";
            return Task.CompletedTask;
        });
        options.AddOperationTransformer(new OperationTransformer());
        options.AddDocumentTransformer((document, _, _) =>
        {
            DescribeApi(document);
            RemoveNullAlternatives(document);
            return Task.CompletedTask;
        });
    }

    private static bool IsBytes(Type type) =>
        type == typeof(ReadOnlyMemory<byte>) || type == typeof(ReadOnlyMemory<byte>?);

    /// <summary>
    /// Replaces "null or this object" with the object in every optional field. The server omits such a field instead
    /// of sending null, and client generators turn the alternative into an untyped field.
    /// </summary>
    private static void RemoveNullAlternatives(OpenApiDocument document)
    {
        foreach (IOpenApiSchema schema in document.Components!.Schemas!.Values)
        {
            if (schema.Properties is not { } fields) continue;
            foreach ((string name, IOpenApiSchema field) in fields.ToArray())
            {
                if (field.OneOf is [_, OpenApiSchemaReference reference]) fields[name] = reference;
            }
        }
    }

    private static void DescribeApi(OpenApiDocument document)
    {
        document.Info = new OpenApiInfo
        {
            Title = "Pinyon",
            Version = DocumentName,
            Description = "The REST API of the Pinyon cache. Any node serves any key.",
        };
        document.AddComponent<IOpenApiSecurityScheme>(BearerScheme, new OpenApiSecurityScheme
        {
            Type = SecuritySchemeType.Http,
            Scheme = BearerScheme,
            Description = "Required if the node was started with --tokens.",
        });

        // The empty requirement says that the token is optional.
        document.Security =
        [
            new OpenApiSecurityRequirement { [new OpenApiSecuritySchemeReference(BearerScheme, document)] = [] },
            new OpenApiSecurityRequirement(),
        ];
    }
}
