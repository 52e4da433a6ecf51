namespace Pinyon.Load.Figures;

/// <summary>Measures the CPU time that the servers and this process have used since the meter was created.</summary>
internal sealed class CpuMeter
{
    private readonly (int Id, TimeSpan? Before)[] _servers;
    private readonly TimeSpan _ownBefore;

    /// <summary>Starts measuring this process and the processes with the given IDs.</summary>
    public CpuMeter(IReadOnlyList<int> serverIds)
    {
        _servers = [.. serverIds.Select(id => (id, ProcessCpu.Read(id)))];
        _ownBefore = Environment.CpuUsage.TotalTime;
    }

    /// <summary>The CPU time that this process has used since the meter was created.</summary>
    public TimeSpan Own => Environment.CpuUsage.TotalTime - _ownBefore;

    /// <summary>
    /// Returns the total CPU time of the servers since the meter was created, or null if there are no servers or one
    /// has exited.
    /// </summary>
    public TimeSpan? GetServerTime()
    {
        TimeSpan sum = TimeSpan.Zero;
        foreach ((int id, TimeSpan? before) in _servers)
        {
            if (ProcessCpu.Read(id) - before is not { } used)
            {
                return null;
            }

            sum += used;
        }

        return _servers.Length == 0 ? null : sum;
    }
}
