using Pinyon.Cli.Output;
using Pinyon.Server.Rest.Contracts;

namespace Pinyon.Cli.Doctor.Checks;

/// <summary>Checks that the members' wall clocks agree, because entry versions are timestamps.</summary>
internal static class ClockCheck
{
    private const double WarningSkewMs = 1_000;
    private const double ErrorSkewMs = 60_000;

    public static IEnumerable<Finding> Run(ClusterInfo cluster)
    {
        // Compare with the median clock, because the node that measured the offsets may be the one that is wrong.
        MemberInfo[] members =
            [.. cluster.Members.Where(member => member.ClockOffsetMs is not null).OrderBy(each => each.ClockOffsetMs)];
        foreach (MemberInfo member in members)
        {
            MemberInfo median = members[(members.Length - 1) / 2];
            double skew = member.ClockOffsetMs - median.ClockOffsetMs ?? 0;
            double measurementError = (member.RoundTripMs + median.RoundTripMs ?? 0) / 2;
            double provenSkew = Math.Abs(skew) - measurementError;
            if (provenSkew < WarningSkewMs) continue;

            string amount = Format.Duration(TimeSpan.FromSeconds(Math.Round(Math.Abs(skew) / 1000)));
            yield return new Finding(
                provenSkew < ErrorSkewMs ? Severity.Warning : Severity.Error,
                $"The clock of {member.Name} is {amount} {(skew > 0 ? "ahead of" : "behind")} that of {median.Name}. "
                    + "After a network partition, an older write can win over a newer one.",
                "Synchronize all machines with NTP, and restart a node that was started with the wrong time.");
        }
    }
}
