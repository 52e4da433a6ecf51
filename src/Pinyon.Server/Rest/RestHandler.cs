namespace Pinyon.Server.Rest;

/// <summary>
/// Handles a request that has matched a <see cref="RestOperation"/> and passed its checks. A handler reports an error
/// by throwing <see cref="Api.ApiException"/>.
/// </summary>
internal delegate Task RestHandler(RestRequest request);
