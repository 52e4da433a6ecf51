using System.Globalization;
using Microsoft.AspNetCore.OpenApi;
using Microsoft.Net.Http.Headers;
using Microsoft.OpenApi;
using Pinyon.Server.Access;

namespace Pinyon.Server.Rest.OpenApi;

/// <summary>
/// Completes an operation of the OpenAPI document from its <see cref="RestOperation"/>: the name, the parameters, raw
/// bodies and response headers.
/// </summary>
internal sealed class OperationTransformer : IOpenApiOperationTransformer
{
    private static readonly RestParameter Group = new("group", typeof(string), "The name of the cache group.");

    private static readonly RestParameter Key =
        new("key", typeof(string), "The key. It is the whole rest of the path, so it may contain slashes.");

    private static readonly RestParameter RetryAfter =
        RestParameter.Header(HeaderNames.RetryAfter, "The number of seconds to wait before the request is repeated.");

    public Task TransformAsync(
        OpenApiOperation operation, OpenApiOperationTransformerContext context, CancellationToken cancellationToken)
    {
        RestOperation row = context.Description.ActionDescriptor.EndpointMetadata.OfType<RestOperation>().Single();
        operation.OperationId = row.Name;
        operation.Summary = row.Summary;
        if (row.Permission is not ClientPermissions.None)
        {
            operation.Description = $"Needs the permission {row.Permission.ToString().ToLowerInvariant()}.";
        }

        operation.Parameters = [.. GetParameters(row)];
        if (row.RequestType == typeof(Stream))
        {
            operation.RequestBody = new OpenApiRequestBody { Required = true, Content = CreateRawContent() };
        }

        foreach (RestResponse response in OperationDescriptions.GetResponses(row))
        {
            string status = response.Status.ToString(CultureInfo.InvariantCulture);
            Complete((OpenApiResponse)operation.Responses![status], response);
        }

        return Task.CompletedTask;
    }

    private static IEnumerable<IOpenApiParameter> GetParameters(RestOperation row)
    {
        if (row.Template.HasGroup) yield return CreateParameter(Group, ParameterLocation.Path);
        if (row.Template.HasKey) yield return CreateParameter(Key, ParameterLocation.Path);
        foreach (RestParameter parameter in row.Parameters)
        {
            ParameterLocation location = parameter.IsHeader ? ParameterLocation.Header : ParameterLocation.Query;
            yield return CreateParameter(parameter, location);
        }
    }

    private static void Complete(OpenApiResponse generated, RestResponse response)
    {
        if (response.BodyType == typeof(Stream)) generated.Content = CreateRawContent();

        bool isUnavailable = response.Status == StatusCodes.Status503ServiceUnavailable;
        RestParameter[] headers = isUnavailable ? [RetryAfter] : response.Headers;
        generated.Headers = headers.ToDictionary(header => header.Name, CreateHeader, StringComparer.Ordinal);
    }

    private static IOpenApiHeader CreateHeader(RestParameter header) =>
        new OpenApiHeader { Description = header.Description, Schema = CreateSchema(header.Type) };

    private static OpenApiParameter CreateParameter(RestParameter parameter, ParameterLocation location) => new()
    {
        Name = parameter.Name,
        In = location,
        Required = location is ParameterLocation.Path,
        Description = parameter.Description,
        Schema = CreateSchema(parameter.Type),
    };

    private static OpenApiSchema CreateSchema(Type type)
    {
        if (type == typeof(bool)) return new OpenApiSchema { Type = JsonSchemaType.Boolean };
        if (type == typeof(long)) return new OpenApiSchema { Type = JsonSchemaType.Integer, Format = "int64" };

        var text = new OpenApiSchema { Type = JsonSchemaType.String };
        return type.IsArray ? new OpenApiSchema { Type = JsonSchemaType.Array, Items = text } : text;
    }

    /// <summary>Describes a raw value. Some generators need a concrete media type besides the wildcard.</summary>
    private static Dictionary<string, IOpenApiMediaType> CreateRawContent()
    {
        var bytes = new OpenApiMediaType
        {
            Schema = new OpenApiSchema { Type = JsonSchemaType.String, Format = "binary" },
        };
        return new(StringComparer.Ordinal) { ["application/octet-stream"] = bytes, ["*/*"] = bytes };
    }
}
