using System.Text;
using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Runs;

namespace Pinyon.HitRates.Reports;

/// <summary>Formats results as CSV with the columns of reference.csv.</summary>
internal static class ResultCsv
{
    public static string Format(IEnumerable<TraceResult> results, CacheDriver driver)
    {
        string source = driver == CacheDriver.Policy ? "pinyon" : "pinyon-" + CacheDrivers.NameOf(driver);
        StringBuilder text = new("trace,requests,unique,cache_size,policy,miss_ratio,source\n");
        foreach (TraceResult result in results)
        {
            text.Append($"{result.Trace},{result.Requests},{result.Unique},{result.Size},{result.Policy},");
            text.Append($"{result.MissRatio:F8},{source}\n");
        }

        return text.ToString();
    }
}
