using Pinyon.Cli.Client;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Top;

/// <summary>Requests the members' reports at a fixed interval, and keeps the latest sample.</summary>
internal sealed class TopPoller
{
    private readonly CommandContext _context;
    private readonly TopSampler _sampler;
    private readonly TimeSpan _interval;
    private long _lastPoll;

    private TopPoller(CommandContext context, TimeSpan interval, ClusterInfo first)
    {
        _context = context;
        _interval = interval;
        _sampler = new TopSampler(context.SelectedGroup);
        _lastPoll = context.Time.GetTimestamp();
        Sample = _sampler.Add(first, context.Time.GetLocalNow());
    }

    /// <summary>The latest sample, which is outdated while <see cref="Error"/> is set.</summary>
    public TopSample Sample { get; private set; }

    /// <summary>The failure of the latest poll, or null if it succeeded.</summary>
    public NodeException? Error { get; private set; }

    /// <summary>Takes the first sample, which has no rates yet.</summary>
    /// <exception cref="CommandException">The request failed, or no member has the selected group.</exception>
    public static async Task<TopPoller> StartAsync(
        CommandContext context, TimeSpan interval, CancellationToken cancellationToken)
    {
        var poller = new TopPoller(context, interval, await GetClusterAsync(context, cancellationToken));
        if (context.SelectedGroup is not { } group || poller.Sample.Groups.Count > 0) return poller;
        throw new CommandException(
            ExitCode.Usage, $"No member has a group '{group}'.", "Omit --group and PINYON_GROUP to see all groups.");
    }

    /// <summary>Takes a sample at the end of the interval, or sets <see cref="Error"/> if that fails.</summary>
    public async Task PollAsync(CancellationToken cancellationToken)
    {
        TimeSpan remaining = _interval - _context.Time.GetElapsedTime(_lastPoll);
        if (remaining > TimeSpan.Zero) await Task.Delay(remaining, _context.Time, cancellationToken);
        _lastPoll = _context.Time.GetTimestamp();
        try
        {
            Sample = _sampler.Add(await GetClusterAsync(_context, cancellationToken), _context.Time.GetLocalNow());
            Error = null;
        }
        catch (NodeException exception) when (exception.ExitCode is not ExitCode.Denied)
        {
            Error = exception;
        }
    }

    private static Task<ClusterInfo> GetClusterAsync(CommandContext context, CancellationToken cancellationToken) =>
        context.Client.GetAsync("/v1/members", ClusterJsonContext.Default.ClusterInfo, cancellationToken);
}
