using Amazon;
using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.RuntimeDependencies;
using Amazon.SecurityToken;

namespace Pinyon.Server.Loaders.S3;

/// <summary>Supplies the credentials of the AWS SDK's default chain, without blocking the caller's thread.</summary>
/// <remarks>
/// The SDK caches and renews credentials, but its search blocks, and it repeats a failed search or the renewal of a
/// short session on every call. Requests therefore share one lookup on the thread pool, and its result for a second.
/// </remarks>
/// <param name="region">The region of STS, unless AWS's variables or files name one.</param>
/// <param name="time">The clock for the age and the timeout of a lookup.</param>
internal sealed class AwsCredentialCache(string region, TimeProvider time)
{
    private const string Advice = "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE, or give the node a "
        + "role. For a public bucket, use its https:// URL.";

    private static readonly TimeSpan MaxAge = TimeSpan.FromSeconds(1);

    /// <summary>Ends a wait before the load times out, which would be blamed on the store.</summary>
    private static readonly TimeSpan LookupTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The credentials with which the role that is being renewed is assumed.</summary>
    private static readonly AsyncLocal<AWSCredentials?> RoleSource = new();

    // Concurrent requests may both start a lookup, which is harmless.
    private volatile Task<Lookup>? _lookup;

    // In the native server, the SDK cannot find its STS client by reflection. The SDK does not tell the factory which
    // credentials the client needs. A web identity needs none.
    static AwsCredentialCache() => GlobalRuntimeDependencyRegistry.Instance.RegisterSecurityTokenServiceClient(
        context => new AmazonSecurityTokenServiceClient(
            RoleSource.Value ?? new AnonymousAWSCredentials(), context.SecurityTokenServiceClientContextData.Region));

    public async Task<Lookup> GetAsync(CancellationToken cancellationToken)
    {
        Task<Lookup>? lookup = _lookup;
        if (lookup is null || await IsOutdatedAsync(lookup))
        {
            _lookup = lookup = Task.Run(LookUpAsync, CancellationToken.None);
        }

        try
        {
            return await lookup.WaitAsync(LookupTimeout, time, cancellationToken).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            return Fail($"STS or the metadata service has not supplied AWS credentials in time. {Advice}");
        }
    }

    /// <summary>Returns the provider's current keys, as credentials that never renew themselves.</summary>
    private static async Task<AWSCredentials> GetKeysAsync(AWSCredentials provider)
    {
        if (provider is AssumeRoleAWSCredentials role) RoleSource.Value = await GetKeysAsync(role.SourceCredentials);
        ImmutableCredentials keys = await provider.GetCredentialsAsync();

        // A variable that was filled from a file often ends with a line break, which would end the request's headers.
        return keys.UseToken
            ? new SessionAWSCredentials(keys.AccessKey.Trim(), keys.SecretKey.Trim(), keys.Token.Trim())
            : new BasicAWSCredentials(keys.AccessKey.Trim(), keys.SecretKey.Trim());
    }

    // The SDK's messages are omitted, because they can quote a line of the credentials file, or a program's output.
    private static string Describe(Exception exception) => exception switch
    {
        AmazonSecurityTokenServiceException { ErrorCode: { } code } =>
            $"STS has not issued the role's credentials ({code}). Check the role's trust policy, and the node's token "
            + "or keys.",
        HttpRequestException => "STS or the container's credential service is not reachable. Check the network.",
        FileNotFoundException or DirectoryNotFoundException or UnauthorizedAccessException =>
            "The token file for the AWS role cannot be read. Check its path and permissions.",
        ProfileNotFoundException => "The profile that AWS_PROFILE names does not exist.",
        ProcessAWSCredentialException => "The credential_process of the AWS profile has failed. Run it to see why.",
        { InnerException: { } cause } => Describe(cause),
        _ => $"No usable AWS credentials were found. {Advice}",
    };

    private async ValueTask<bool> IsOutdatedAsync(Task<Lookup> lookup) =>
        lookup.IsCompleted && time.GetElapsedTime((await lookup).EndedAt) >= MaxAge;

    private async Task<Lookup> LookUpAsync()
    {
        try
        {
            // Without a region for STS, the SDK would ask the instance metadata service for one.
            AWSConfigs.AWSRegion ??= AwsProfile.FindRegion() ?? region;
            AWSCredentials keys = await GetKeysAsync(await DefaultAWSCredentialsIdentityResolver.GetCredentialsAsync());
            return new Lookup(keys, Error: null, time.GetTimestamp());
        }
        catch (Exception exception)
        {
            return Fail(Describe(exception));
        }
    }

    private Lookup Fail(string error) => new(Credentials: null, error, time.GetTimestamp());

    /// <summary>The credentials, or an error that has no secret, and the timestamp of the lookup's end.</summary>
    internal sealed record Lookup(AWSCredentials? Credentials, string? Error, long EndedAt);
}
