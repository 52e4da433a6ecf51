using System.Text.Json.Serialization.Metadata;
using Pinyon.Analysis;
using Pinyon.Reports;
using Pinyon.Server.Access;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Server.Rest.Cluster;

/// <summary>The REST operations on groups, members and this node. docs/server/http.md describes them.</summary>
internal sealed class ClusterEndpoints(
    ReportCollector reports,
    ServedGroupDirectory servedGroups,
    ReportResponseLimiter limiter,
    NodeLeaver leaver,
    TimeProvider time) : IRestEndpoints
{
    private const ClientPermissions Admin = ClientPermissions.Admin;

    private static readonly RestParameter Statistics = new(
        "statistics", typeof(bool), "Whether to ask all members for statistics and hot keys. The default is true.");

    private static readonly RestParameter Diagnose = new(
        "diagnose", typeof(bool), "Whether every member pings all others, and reports group settings and open files.");

    private static readonly RestParameter Wait = new(
        "wait", typeof(bool), "Whether to respond only when the migration has ended, with its outcome.");

    private static readonly RestParameter ExpectedName = new(
        "name", typeof(string), "The name of the node that should leave. Any other node refuses the request.");

    private static readonly RestParameter Group = new(
        "group", typeof(string), "The only group to analyze. The default is every group on which the token has admin.");

    public IJsonTypeInfoResolver JsonTypes =>
        JsonTypeInfoResolver.Combine(ClusterJsonContext.Default, AnalysisJsonContext.Default);

    public IEnumerable<RestOperation> Operations =>
    [
        new("ListGroups", "GET", "/v1/groups", ClientPermissions.None, ListGroupsAsync)
        {
            Summary = "Lists the token's groups with their settings, and with their statistics if it has admin.",
            IsPerGroup = true,
            Parameters = [Statistics],
            Responses = [new(200, "The groups.", typeof(GroupList))],
        },
        new("GetGroup", "GET", "/v1/groups/{group}", ClientPermissions.None, GetGroupAsync)
        {
            Summary = "Returns a group's settings, and its statistics and hot keys if the token has admin.",
            Parameters = [Statistics],
            Responses = [new(200, "The group.", typeof(GroupInfo))],
            ServesClientGroups = true,
        },
        new("Analyze", "GET", "/v1/analysis", Admin, AnalyzeAsync)
        {
            Summary = "Explains the cluster's recent misses, memory use, stale values, latency and load.",
            IsPerGroup = true,
            Parameters = [Group],
            Responses = [new(200, "The analysis.", typeof(AnalysisReport))],
            Errors = [ApiError.GroupNotFound, ApiError.Busy],
        },
        new("ListMembers", "GET", "/v1/members", Admin, ListMembersAsync)
        {
            Summary = "Lists the members of the cluster, each with its report or with the reason why it sent none.",
            Parameters = [Diagnose],
            Responses = [new(200, "The members.", typeof(ClusterInfo))],
        },
        new("GetNode", "GET", "/v1/node", Admin, GetNodeAsync)
        {
            Summary = "Returns this node's own report, even while the node is joining or leaving.",
            Responses = [new(200, "The node's report.", typeof(NodeInfo))],
        },
        new("Leave", "POST", "/v1/node/leave", Admin, LeaveAsync)
        {
            Summary = "Makes this node migrate its entries to other members and exit.",
            Parameters = [Wait, ExpectedName],
            Responses =
            [
                new(200, "With wait: the migration has ended, and the node exits.", typeof(LeaveResult)),
                new(202, "Without wait: the node has begun to leave."),
            ],
            Errors = [ApiError.ConditionFailed],
        },
    ];

    private async Task ListGroupsAsync(RestRequest request)
    {
        GroupInfo[] groups = [.. servedGroups.GetVisible(request.Grant).Values
            .Select(group => ReportMapper.ToInfo(group.Options))
            .OrderBy(group => group.Name, StringComparer.Ordinal)];
        ClusterReport? cluster = await CollectStatisticsAsync(request, groups);
        await WriteAsync(request, ClusterJsonContext.Default.GroupList, hasReports: cluster is not null, () => new()
        {
            Groups = Array.ConvertAll(groups, group => AddStatisticsIfAllowed(request, group, cluster)),
            LostMemberCount = reports.FindLostMembers() is { Length: > 0 } lost ? lost.Length : null,
        });
    }

    private async Task GetGroupAsync(RestRequest request)
    {
        GroupInfo group = ReportMapper.ToInfo(request.ServedGroup.Options);
        ClusterReport? cluster = await CollectStatisticsAsync(request, [group]);
        await WriteAsync(request, ClusterJsonContext.Default.GroupInfo, hasReports: cluster is not null, () =>
            AddStatisticsIfAllowed(request, group, cluster));
    }

    private async Task AnalyzeAsync(RestRequest request)
    {
        ClientGrant grant = request.Grant;
        string? group = request.Query.GetString(Group);
        ServedGroup? declared = null;
        if (group is not null && servedGroups.Open(grant, group, Admin, out declared) is { } denial)
        {
            await HttpResponses.WriteErrorAsync(request.Context, RequestError.Denied(denial));
            return;
        }

        // Each request builds its own report, so the permit covers that work too.
        using IDisposable permit = limiter.Acquire();
        AnalysisReport report = await reports.AnalyzeAsync(
            name => group is null ? grant.AllowsGroup(name, Admin) : name == group,
            seesNodes: grant.AllowsNode(Admin),
            request.Aborted);

        // The report can have a group that only other members or clients declare.
        if (group is not null && declared is null && report.Groups is [])
        {
            throw new ApiException(ApiError.GroupNotFound, $"The cluster has no group '{group}' in use.");
        }

        await SendAsync(request, report, AnalysisJsonContext.Default.AnalysisReport);
    }

    private async Task ListMembersAsync(RestRequest request)
    {
        bool diagnose = request.Query.GetBoolean(Diagnose) ?? false;
        ClusterReport cluster = await reports.CollectAsync(diagnose, request.Aborted);
        await WriteAsync(request, ClusterJsonContext.Default.ClusterInfo, hasReports: true, () =>
            ReportMapper.ToInfo(cluster));
    }

    private Task GetNodeAsync(RestRequest request) =>
        WriteAsync(request, ClusterJsonContext.Default.NodeInfo, hasReports: true, () =>
            ReportMapper.ToInfo(reports.CreateLocalReport()));

    private async Task LeaveAsync(RestRequest request)
    {
        bool wait = request.Query.GetBoolean(Wait) ?? false;
        if (!leaver.IsAllowed) throw new ApiException(ApiError.PermissionDenied, NodeLeaver.NotAllowedMessage);
        if (request.Query.GetString(ExpectedName) is { } name && name != leaver.NodeName)
        {
            throw new ApiException(
                ApiError.ConditionFailed,
                $"This node is {leaver.NodeName}, not {name}. Send the request to the node that should leave.");
        }

        try
        {
            if (wait) await WriteOutcomeAsync(request, await leaver.MigrateAsync());
            else request.Context.Response.StatusCode = StatusCodes.Status202Accepted;
            await request.Context.Response.CompleteAsync();
        }
        finally
        {
            // Stop the node even if the client has disconnected, because the node may already have left the cluster.
            leaver.Stop();
        }
    }

    private Task WriteOutcomeAsync(RestRequest request, LeaveOutcome outcome)
    {
        var result = new LeaveResult
        {
            Name = leaver.NodeName,
            Completed = outcome.RemainingSlots == 0,
            MigratedSlots = outcome.MigratedSlots,
            MigratedEntries = outcome.MigratedEntries,
            RemainingSlots = outcome.RemainingSlots,
            EvictedEntries = outcome.Losses.EvictedEntries,
            RefusingMembers = outcome.Losses.RefusingMembers,
            MissingMembers = outcome.Losses.MissingMembers,
        };
        return request.WriteJsonAsync(result, ClusterJsonContext.Default.LeaveResult);
    }

    /// <summary>Collects the members' reports, unless the response will contain no statistics.</summary>
    private async Task<ClusterReport?> CollectStatisticsAsync(RestRequest request, GroupInfo[] groups)
    {
        bool isWanted = request.Query.GetBoolean(Statistics) ?? true;
        bool isAllowed = Array.Exists(groups, group => request.Grant.AllowsGroup(group.Name, Admin));
        return isWanted && isAllowed ? await reports.CollectAsync(diagnose: false, request.Aborted) : null;
    }

    private static GroupInfo AddStatisticsIfAllowed(RestRequest request, GroupInfo group, ClusterReport? cluster) =>
        cluster is not null && request.Grant.AllowsGroup(group.Name, Admin)
            ? ReportMapper.AddStatistics(group, cluster.Summarize(group.Name))
            : group;

    /// <summary>
    /// Creates and sends a response. Only responses that are built from reports count against the
    /// <see cref="ReportResponseLimiter"/>, so a client without the admin permission cannot use up that limit.
    /// </summary>
    private async Task WriteAsync<T>(RestRequest request, JsonTypeInfo<T> type, bool hasReports, Func<T> createBody)
    {
        using IDisposable? permit = hasReports ? limiter.Acquire() : null;
        await SendAsync(request, createBody(), type);
    }

    // No other request can take a report's permit, so the whole response has one deadline.
    private async Task SendAsync<T>(RestRequest request, T body, JsonTypeInfo<T> type)
    {
        using var deadline = new CancellationTokenSource(TransferTimeout.StallTimeout, time);
        await using CancellationTokenRegistration abort = deadline.Token.Register(() =>
        {
            request.Context.Features.Get<AbortedResponseReporter>()?.Report(AbortedResponseReporter.Stalled);
            request.Context.Abort();
        });
        request.Context.Response.Headers.CacheControl = "no-store";
        await request.WriteJsonAsync(body, type);
    }
}
