using Amazon.Runtime;
using Amazon.Runtime.CredentialManagement;
using Amazon.Runtime.Credentials;
using Amazon.SecurityToken;

namespace Pinyon.Server.Loaders.S3;

/// <summary>Reads the defaults for S3 from AWS's environment variables and files, without any request.</summary>
internal static class AwsProfile
{
    /// <summary>Returns the configured region, or null.</summary>
    public static string? FindRegion()
    {
        // The SDK's own search ends at the instance metadata service, and ignores AWS_DEFAULT_REGION.
        if (Environment.GetEnvironmentVariable("AWS_REGION") is { Length: > 0 } region) return region;
        if (Environment.GetEnvironmentVariable("AWS_DEFAULT_REGION") is { Length: > 0 } fallback) return fallback;
        string name = DefaultAWSCredentialsIdentityResolver.GetProfileName();
        bool exists = new CredentialProfileStoreChain().TryGetProfile(name, out CredentialProfile profile);
        return exists ? profile.Region?.SystemName : null;
    }

    /// <summary>Returns the configured endpoint of S3, or null.</summary>
    /// <remarks>
    /// Every client's configuration finds the endpoint by its service's ID, so S3's own package is not needed.
    /// </remarks>
    public static string? FindEndpoint()
    {
        ClientConfig config = new AmazonSecurityTokenServiceConfig();
        config.ServiceId = "S3";
        return config.ServiceURL is { Length: > 0 } url ? url : null;
    }
}
