using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Downloads;

/// <summary>Real clients fetch and verify files that are too large for one entry, through three nodes.</summary>
/// <typeparam name="TOrigin">The store. Each store has a derived class.</typeparam>
public abstract class DownloadTests<TOrigin>(DownloadCache<TOrigin> cache) : IClassFixture<DownloadCache<TOrigin>>
    where TOrigin : IDownloadOrigin, new()
{
    /// <summary>Prints more bytes than the default MaxValueSize, and no whole number of slices.</summary>
    private const string RandomBytes = "head -c 17000001 /dev/urandom";

    private const string Curl = "curl -qsSf";

    [Fact]
    public async Task Curl_gets_a_file_from_all_nodes_at_once_and_then_from_the_cache()
    {
        Tier.RequireProgram("curl");
        await cache.PublishAsync("curl", $"{RandomBytes} >file");

        await DownloadFromAllAsync("curl", "file", $"{Curl} $URL/file | cmp - $FILES/file");
    }

    [Fact]
    public async Task Curl_resumes_an_interrupted_download_at_another_node()
    {
        Tier.RequireProgram("curl");
        await cache.PublishAsync("resumed", $"{RandomBytes} >file");

        await cache.DownloadAsync(cache.Nodes[0], "resumed", $"head -c 5000001 <({Curl} $URL/file) >../part");
        string resumed = await cache.DownloadAsync(cache.Nodes[1], "resumed", $"""
            {Curl} -C - -o ../part -D - $URL/file
            cmp ../part $FILES/file
            """);

        resumed.ShouldContain("Content-Range: bytes 5000001-17000000/17000001");
    }

    [Fact]
    public async Task Pip_installs_a_wheel_and_verifies_its_hash()
    {
        Tier.RequireProgram("pip");
        await cache.PublishAsync("pip", $"""
            wheel=pine-1.5-py3-none-any.whl info=pine-1.5.dist-info
            mkdir $info
            {RandomBytes} >pine.bin
            printf 'Metadata-Version: 2.1\nName: pine\nVersion: 1.5\n' >$info/METADATA
            printf 'Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n' >$info/WHEEL
            touch $info/RECORD
            python3 -m zipfile --create $wheel pine.bin $info
            echo "<!DOCTYPE html><a href='$wheel'>$wheel</a>" >index.html
            echo "pine==1.5 --hash=sha256:$(sha256sum $wheel | cut -c -64)" >requirements.txt
            """);

        await DownloadFromAllAsync("pip", "pine-1.5-py3-none-any.whl", """
            PIP_CONFIG_FILE=/dev/null pip --isolated --no-cache-dir --disable-pip-version-check --retries 0 install \
                --no-index --find-links $URL/index.html --require-hashes -r $FILES/requirements.txt --target site
            cmp site/pine.bin $FILES/pine.bin
            """);
    }

    [Fact]
    public async Task Apt_reads_a_repository_and_verifies_its_package()
    {
        Tier.RequireProgram("apt-get");
        await cache.PublishAsync("apt", $"""
            index=main/binary-all/Packages
            mkdir -p -m 755 pine/DEBIAN dists/stable/main/binary-all
            {RandomBytes} >pine/pine.bin
            printf '%s\n' 'Package: pine' 'Version: 1.5' 'Architecture: all' 'Maintainer: Ann' 'Description: A tree' \
                >pine/DEBIAN/control
            dpkg-deb -Znone --build pine pine.deb
            printf '%s\nFilename: pine.deb\nSize: %s\nSHA256: %s\n' "$(<pine/DEBIAN/control)" \
                $(stat -c %s pine.deb) $(sha256sum pine.deb | cut -c -64) >dists/stable/$index
            cd dists/stable
            printf 'Suite: stable\nDate: %s\nComponents: main\nArchitectures: all\nSHA256:\n %s %s %s\n' "$(date -Ru)" \
                $(sha256sum $index | cut -c -64) $(stat -c %s $index) $index >Release
            """);

        // With its own Dir, apt reads none of the machine's settings and sources.
        await DownloadFromAllAsync("apt", "pine.deb", """
            mkdir -p etc/apt/{apt.conf,preferences}.d var/{lib/apt/lists,cache/apt/archives}/partial
            echo "deb [trusted=yes arch=all] $URL stable main" >etc/apt/sources.list
            echo "Dir \"$PWD\"; Acquire::Retries 0; Acquire::http::Proxy DIRECT; APT::Sandbox::User root;" >apt.conf
            export APT_CONFIG=$PWD/apt.conf
            apt-get update --error-on=any
            apt-get download pine
            cmp pine_1.5_all.deb $FILES/pine.deb
            """);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_file_of_5_GB_passes_through_small_nodes_also_as_a_range_and_a_resumed_download()
    {
        const long Length = 5L << 30;
        const long Border = 4L << 30;
        const long ResumedAt = Length - 20_000_001;
        Tier.RequireProgram("curl");

        // The file is sparse. Each mark is its own offset as text, and one lies across the border of 32 bits.
        await cache.PublishAsync("huge", $"""
            truncate -s {Length} file
            for at in $(seq 0 99999989 {Length}) {Border - 5} {Border + 1000} {ResumedAt} {Length - 10}; do
                printf $at | dd of=file bs=1 seek=$at conv=notrunc status=none
            done
            """);

        string ranges = await cache.DownloadAsync(cache.Nodes[0], "huge", $"""
            for range in {Border - 5}-{Border + 4} {Border + 1000}-{Border + 1009} -10; do
                {Curl} -r $range -w '\n' $URL/file
            done
            """);
        string resumed = await cache.DownloadAsync(cache.Nodes[1], "huge", $"""
            truncate -s {ResumedAt} part
            {Curl} -C - -o part -D - $URL/file
            cmp --ignore-initial {ResumedAt} part $FILES/file
            """);
        await cache.DownloadAsync(cache.Nodes[2], "huge", "pinyon get huge/file --timeout 1m | cmp - $FILES/file");

        ranges.ShouldBe($"{Border - 5}\n{Border + 1000}\n{Length - 10}");
        resumed.ShouldContain($"Content-Range: bytes {ResumedAt}-{Length - 1}/{Length}");
        cache.Nodes.Select(node => node.Process.PeakResidentMegabytes()).ShouldAllBe(megabytes => megabytes < 400);
    }

    /// <summary>Runs a client at all nodes at once, and checks that it has left a file in the cache.</summary>
    private async Task DownloadFromAllAsync(string folder, string file, string script)
    {
        await Task.WhenAll(cache.Nodes.Select(node => cache.DownloadAsync(node, folder, script)));

        string headers = await cache.DownloadAsync(cache.Nodes[0], folder, $"""
            {Curl} -D - -o cached "$URL/{file}?load=false"
            cmp cached $FILES/{file}
            """);
        headers.ShouldContain("Pinyon-Type: file");
    }
}
