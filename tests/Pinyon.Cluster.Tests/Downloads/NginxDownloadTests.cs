namespace Pinyon.Cluster.Tests.Downloads;

public sealed class NginxDownloadTests(DownloadCache<NginxOrigin> cache) : DownloadTests<NginxOrigin>(cache);
