namespace Pinyon.Cluster.Tests.Downloads;

public sealed class S3DownloadTests(DownloadCache<S3Origin> cache) : DownloadTests<S3Origin>(cache);
