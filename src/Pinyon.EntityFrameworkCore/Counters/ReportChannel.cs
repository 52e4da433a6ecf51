using System.Runtime.InteropServices;
using Pinyon.Diagnostics;
using Pinyon.EntityFrameworkCore.Accounting;
using Pinyon.FrontEnds;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>Carries <see cref="CommitReport"/>s to all instances, members and clients alike. Thread-safe.</summary>
/// <remarks>
/// A report follows its removal instead of being a part of it, because one commit can take several broadcasts, to
/// several groups. No save waits for it, and it is never repeated, because a lost report only costs hits.
/// </remarks>
internal sealed class ReportChannel
{
    // A message is a sequence of 64-bit little-endian numbers. Each report in it has:
    //
    //   database | transaction | table count | for each table: object ID | name | rows
    //
    // A report without tables asks the other instances to share their ranges of the database.

    private const int HeaderNumbers = 3;
    private const int TableNumbers = 3;

    /// <summary>The most numbers in one message, which has up to 256 KB. Further reports are dropped.</summary>
    private const int MaxNumbers = 32 << 10;

    /// <summary>The channel's name ends with the version of the format.</summary>
    private static readonly CacheKey Channel = new("pinyon:commits:1");

    /// <summary>The time for which reports are collected into one message.</summary>
    private static readonly TimeSpan Linger = TimeSpan.FromMilliseconds(40);

    private readonly NodeApi _node;
    private readonly Action<CommitReport> _onReport;
    private readonly OrderedLock _lock = new();
    private readonly List<ulong> _pending = [];

    public ReportChannel(NodeApi node, Action<CommitReport> onReport)
    {
        _node = node;
        _onReport = onReport;

        // The subscription lasts as long as the node.
        _ = node.Channels.Subscribe(Channel, message =>
        {
            Decode(message.Span).ForEach(onReport);
            return Task.CompletedTask;
        });
    }

    /// <summary>Returns the reports of a message, up to the first one that is malformed.</summary>
    public static List<CommitReport> Decode(ReadOnlySpan<byte> message)
    {
        List<CommitReport> reports = [];
        ReadOnlySpan<ulong> rest = MemoryMarshal.Cast<byte, ulong>(message);
        while (rest is [var database, var transaction, var count, .. var body]
            && count <= (ulong)body.Length / TableNumbers)
        {
            var tables = new ReportedRows[count];
            for (int i = 0; i < tables.Length; i++, body = body[TableNumbers..])
            {
                tables[i] = new ReportedRows((uint)body[0], body[1], (long)body[2] & long.MaxValue);
            }

            reports.Add(new CommitReport(database, transaction, tables));
            rest = body;
        }

        return reports;
    }

    /// <summary>Delivers a report to this instance at once, and to the others shortly.</summary>
    public void Send(CommitReport report)
    {
        _onReport(report);
        using (_lock.Enter())
        {
            if (_pending.Count + HeaderNumbers + (TableNumbers * report.Tables.Length) > MaxNumbers) return;
            if (_pending.Count == 0) _node.Tasks.RunWithoutContext(FlushLaterAsync);

            _pending.AddRange([report.Database, report.Transaction, (ulong)report.Tables.Length]);
            foreach (ReportedRows rows in report.Tables) _pending.AddRange([rows.Table, rows.Name, (ulong)rows.Count]);
        }
    }

    /// <summary>Sends the collected reports now.</summary>
    public async Task FlushAsync(CancellationToken cancellationToken)
    {
        byte[] message;
        using (_lock.Enter())
        {
            message = MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(_pending)).ToArray();
            _pending.Clear();
        }

        try
        {
            if (message.Length > 0) await _node.Channels.PublishAsync(Channel, message, cancellationToken);
        }
        catch (CacheException)
        {
            // The node reports its own failures, and an instance that misses a report finds an unexplained change.
        }
    }

    private async Task FlushLaterAsync()
    {
        UntracedWork.Begin();
        await Task.Delay(Linger, _node.Time, _node.Tasks.Stopping);
        await FlushAsync(_node.Tasks.Stopping);
    }
}
