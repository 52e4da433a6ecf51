using System.Globalization;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>The transactions that had ended in PostgreSQL at one moment.</summary>
/// <param name="firstUnfinished">The ID from which no transaction had ended.</param>
/// <param name="running">The lower IDs of the transactions that had not ended, in ascending order.</param>
internal sealed class Snapshot(ulong firstUnfinished, ulong[] running)
{
    /// <summary>Parses the text of <c>pg_current_snapshot</c>, "oldest running:first unfinished:running".</summary>
    public static Snapshot Parse(string text)
    {
        ulong[] ids = [.. text.Split([':', ','], StringSplitOptions.RemoveEmptyEntries)
            .Select(id => ulong.Parse(id, CultureInfo.InvariantCulture))];
        return new Snapshot(ids[1], [.. ids[2..].Order()]);
    }

    public bool Includes(ulong transaction) =>
        transaction < firstUnfinished && Array.BinarySearch(running, transaction) < 0;
}
