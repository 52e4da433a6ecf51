namespace Pinyon.Architecture.Tests.Limits;

/// <summary>The section titles of docs/reference/limits.md.</summary>
internal static class LimitTopic
{
    public const string Common = "Common limits";
    public const string Entries = "Entries and invalidation";
    public const string Loads = "Loads";
    public const string DotNet = ".NET applications";
    public const string Http = "HTTP and gRPC clients";
    public const string Redis = "Redis clients";
    public const string Transactions = "Transactions and scripts";
    public const string Cluster = "Cluster and monitoring";

    public static readonly string[] All = [Common, Entries, Loads, DotNet, Http, Redis, Transactions, Cluster];
}
