using System.Runtime.InteropServices;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>
/// Two values of a table's counter, between which every change has removed its tags. That is a fact about the cluster,
/// so instances can exchange ranges, and join those that touch.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AccountedRange(long From, long To)
{
    /// <summary>Returns the union of two ranges, or the later one if there is a gap between them.</summary>
    public AccountedRange Merge(AccountedRange other)
    {
        if (other.From <= To && From <= other.To) return new(Math.Min(From, other.From), Math.Max(To, other.To));
        return other.To > To ? other : this;
    }
}
