using System.Text.Json.Serialization.Metadata;

namespace Pinyon.Server.Rest;

/// <summary>
/// A part of the REST API's table of operations. <see cref="RestApi"/> serves all parts that are registered as
/// services.
/// </summary>
internal interface IRestEndpoints
{
    IEnumerable<RestOperation> Operations { get; }

    /// <summary>The JSON context of body types that <see cref="Contracts.RestJsonContext"/> lacks, or null.</summary>
    IJsonTypeInfoResolver? JsonTypes => null;
}
