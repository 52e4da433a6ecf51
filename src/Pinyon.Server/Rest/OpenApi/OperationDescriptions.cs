using Microsoft.AspNetCore.Mvc.Abstractions;
using Microsoft.AspNetCore.Mvc.ApiExplorer;
using Microsoft.AspNetCore.Mvc.ModelBinding;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.OpenApi;

/// <summary>
/// Presents the table of operations to Microsoft.AspNetCore.OpenApi as API descriptions: paths, JSON bodies and
/// responses. <see cref="OperationTransformer"/> adds what an API description cannot express.
/// </summary>
internal sealed class OperationDescriptions(RestOperation[] operations) : IApiDescriptionGroupCollectionProvider
{
    private const string JsonMediaType = "application/json";

    public ApiDescriptionGroupCollection ApiDescriptionGroups { get; } =
        new([new ApiDescriptionGroup(groupName: null, [.. operations.Select(Describe)])], version: 1);

    /// <summary>Returns an operation's responses, including one for each status of its errors.</summary>
    public static IEnumerable<RestResponse> GetResponses(RestOperation operation)
    {
        IEnumerable<RestResponse> errors = GetErrors(operation)
            .Distinct()
            .GroupBy(error => error.Status)
            .Select(group => new RestResponse(
                group.Key, string.Join(' ', group.Select(error => $"{error.Code}: {error.Message}")), typeof(Problem)));
        return operation.Responses.Concat(errors)
            .DistinctBy(response => response.Status)
            .OrderBy(response => response.Status);
    }

    private static List<ApiError> GetErrors(RestOperation operation)
    {
        List<ApiError> errors = [ApiError.InvalidArgument, .. operation.Errors];
        if (!operation.IsAnonymous) errors.AddRange(ApiError.Unauthenticated, ApiError.PermissionDenied);
        if (operation.RequestType is not null) errors.AddRange(ApiError.UploadTimedOut, ApiError.TooLarge);
        if (operation.Template.HasGroup)
        {
            errors.AddRange(ApiError.GroupNotFound, ApiError.OwnerUnreachable, ApiError.Busy, ApiError.TimedOut);
        }

        return errors;
    }

    private static ApiDescription Describe(RestOperation operation)
    {
        var description = new ApiDescription
        {
            HttpMethod = operation.Method,
            RelativePath = operation.Path.TrimStart('/'),
            ActionDescriptor = new ActionDescriptor { EndpointMetadata = [operation, new TagsAttribute("Pinyon")] },
        };
        if (IsJson(operation.RequestType))
        {
            description.SupportedRequestFormats.Add(new ApiRequestFormat { MediaType = JsonMediaType });
            description.ParameterDescriptions.Add(new ApiParameterDescription
            {
                Name = "body",
                Source = BindingSource.Body,
                Type = operation.RequestType!,
                IsRequired = true,
            });
        }

        var otherError = new RestResponse(Status: 0, "Another error.", typeof(Problem));
        foreach (RestResponse response in GetResponses(operation).Append(otherError))
        {
            description.SupportedResponseTypes.Add(Describe(response, hasBody: operation.Method is not "HEAD"));
        }

        return description;
    }

    private static ApiResponseType Describe(RestResponse response, bool hasBody)
    {
        var description = new ApiResponseType
        {
            StatusCode = response.Status,
            IsDefaultResponse = response.Status == 0,
            Description = response.Description,
        };
        if (!hasBody || !IsJson(response.BodyType)) return description;

        string mediaType = response.BodyType == typeof(Problem) ? ProblemResponse.MediaType : JsonMediaType;
        description.Type = response.BodyType;
        description.ApiResponseFormats.Add(new ApiResponseFormat { MediaType = mediaType });
        return description;
    }

    private static bool IsJson(Type? bodyType) => bodyType is not null && bodyType != typeof(Stream);
}
