using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;
using Pinyon.Server.Tests.Configuration.Values;

namespace Pinyon.Server.Tests.Configuration;

/// <summary>Checks the exact error messages: one for each mistake, with all mistakes reported together.</summary>
public sealed class ErrorMessageTests
{
    [Theory]
    [InlineData("--memroy 1GB", "--memroy is not a flag; did you mean --memory?")]
    [InlineData("--memroy=1GB", "--memroy is not a flag; did you mean --memory?")]
    [InlineData("-memory 1GB", "-memory is not a flag; did you mean --memory?")]
    [InlineData("--host 1", "--host is not a flag; did you mean --http?")]
    [InlineData("--prot 1", "--prot is not a flag; did you mean --http?")]
    [InlineData("--peers 1", "--peers is not a flag; did you mean --join?")]
    [InlineData("--seeds 1", "--seeds is not a flag; did you mean --join?")]
    [InlineData("--capacity 1", "--capacity is not a flag; did you mean --memory?")]
    [InlineData("--consul a:1", "--consul is not a flag; --help-all lists them.")]
    [InlineData("--maxmemory 1gb", "--maxmemory is a flag of Redis; use --memory.")]
    [InlineData("--requirepass=pine",
        "--requirepass is a flag of Redis; use --tokens, with a token from --new-token as the password.")]
    [InlineData("9527", "Argument 1 belongs to no flag; a value follows its flag, as in --memory 256MB.")]
    [InlineData("@file", "Argument 1 belongs to no flag; a value follows its flag, as in --memory 256MB.")]
    [InlineData("-- --name n1", "--name follows a lone --, which ends the flags.")]
    [InlineData("--http", "--http needs a value: --http [ADDR:]PORT.")]
    [InlineData("--http --name n1", "--http needs a value: --http [ADDR:]PORT.")]
    [InlineData("--memory 1GB --memory 2GB", "--memory is given more than once.")]
    [InlineData("--memory 1GB --memory --memory=1GB", "--memory is given more than once.")]
    [InlineData("--memory 12XB", "--memory takes a size such as 64KB, 256MB or 1GB, not '12XB'.")]
    [InlineData("--memory 15MB", "--memory must be 16MB or more, not 15MB.")]
    [InlineData("--memory 5GB", "--memory is 5GB, more than the 4GB available on this machine or container.")]
    [InlineData("--http 99999", "--http takes " + ValueParsers.EndpointForm + ", not '99999'.")]
    [InlineData("--peer-listen nohost:1", "--peer-listen takes " + ValueParsers.EndpointForm + ", not 'nohost:1'.")]
    [InlineData("--http 1 --peer-listen 0.0.0.0:1 --advertise a:1 --insecure-peers",
        "--http and --peer-listen both use port 1; give each its own.")]
    [InlineData("--peer-listen 8080", "--http (default) and --peer-listen both use port 8080; give each its own.")]
    [InlineData(
        "--request-timeout 3",
        "--request-timeout takes a duration such as 500ms, 3s, 2m or 00:02:00, not '3'.")]
    [InlineData("--max-connections many", "--max-connections takes a whole number, not 'many'.")]
    [InlineData("--log-format xml", "--log-format takes one of text, json, not 'xml'.")]
    [InlineData(
        "--log-level 3",
        "--log-level takes one of trace, debug, information, warning, error, critical, none, not '3'.")]
    [InlineData("--name a/b", "--name takes " + StaticList.NameForm + ", not 'a/b'.")]
    [InlineData("--config=", "--config needs a value: --config FILE.")]
    [InlineData(
        "--members-file a\0b", "--members-file takes a file name, which cannot contain U+0000.")]
    [InlineData("--config /dev/zero", "--config names /dev/zero, which exceeds 1MB.")]
    [InlineData("--members-file /dev/zero", "--members-file names /dev/zero, which exceeds 1MB.")]
    [InlineData(
        "--max-in-flight 4GB",
        "--max-in-flight is 4GB, which with --memory (half of the available memory) of 2GB is more than the "
            + "4GB available on this machine or container.")]
    [InlineData(
        "--memory 3GB --max-in-flight 9223372036854775807B",
        "--max-in-flight is 8388607.9TB, which with --memory of 3GB is more than the 4GB available on this "
            + "machine or container.")]
    [InlineData(
        "--peer-listen 0.0.0.0:1 --advertise a:1",
        "--peer-listen is 0.0.0.0:1, where non-members could read and write all entries; give all members "
            + "--peer-secret-file, or allow it with --insecure-peers.")]
    [InlineData("--dns pinyon", "--dns takes HOST:PORT, such as cache1:7946 or [::1]:7946, not 'pinyon'.")]
    [InlineData("--dns a:1 --join localhost:1", "--join and --dns each select a membership provider; use one.")]
    [InlineData("--dns a:1 --weight 2",
        "--weight must be 1 unless members use gossip or etcd; no other provider publishes weights.")]
    [InlineData("--name a --zone east --static a=127.0.0.1:1",
        "--zone is 'east', but --static does not put this node in that zone; list every member with its zone, as in "
            + "a=127.0.0.1:1@east.")]
    [InlineData("--name a --static a=127.0.0.1:1@",
        "--static cannot be used: the zone of 'a' must have 1 to 255 characters.")]
    [InlineData("--weight 101", "--weight must be from 1 to 100, not 101.")]
    [InlineData("--etcd ftp://a", "--etcd takes addresses such as http://10.0.0.5:2379, not 'ftp://a'.")]
    [InlineData("--etcd a:1 --etcd-ca /dev/zero", "--etcd-ca names /dev/zero, which exceeds 1MB.")]
    [InlineData(
        "--etcd a:1 --etcd-cert /dev/null",
        "--etcd cannot be used: the client certificate and its key must be set together.")]
    [InlineData("--cluster a/b", "--cluster takes 1 to 64 characters without a slash, not 'a/b'.")]
    [InlineData("--http-cert a", "--http-cert needs --http-key too.")]
    [InlineData("--http-key a", "--http-key needs --http-cert too.")]
    [InlineData("--tokens /dev/zero", "--tokens cannot be used: /dev/zero exceeds 1MB.")]
    [InlineData("--peer-secret-file /dev/zero", "--peer-secret-file names /dev/zero, which exceeds 1MB.")]
    [InlineData(
        "--drain-timeout 300000000h",
        "--drain-timeout takes a duration such as 500ms, 3s, 2m or 00:02:00, not '300000000h'.")]
    public void One_mistake_on_the_command_line_produces_one_error(string line, string sentence)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows() && line.Contains("/dev/"), "Windows has no such devices.");
        using var scene = new TestMachine();

        scene.ErrorsOf(line.Split(' ')).ShouldBe([sentence]);
    }

    [Theory]
    [InlineData("--groups a,a", "--groups names the group 'a' twice.")]
    [InlineData(
        "--memory 16MB --groups big;share=300",
        "--memory must be at least 19MB for these groups, not 16MB.")]
    [InlineData(
        "--groups big;share=9999999999999999999999999999999999999999",
        "--memory (half of the available memory) must be at least 8388608TB for these groups, not 2GB.")]
    [InlineData("--groups a;time-to-idle=0s", "--groups (group 'a') time-to-idle must be greater than zero, not 0s.")]
    [InlineData(
        "--groups a=http://h/{key};ttl=90s;refresh-after=2m",
        "--groups (group 'a') refresh-after must be greater than zero and less than the time to live, not 2m.")]
    [InlineData("--groups a;load-timeout=36h",
        "--groups (group 'a') load-timeout must be greater than zero and at most 24h, not 36h.")]
    public void Invalid_group_options_produce_one_error_that_uses_the_flag_names(string line, string sentence)
    {
        using var scene = new TestMachine();

        scene.ErrorsOf(line.Split(' ')).ShouldBe([sentence]);
    }

    [Theory]
    [InlineData(
        "--static n1=a:1,n2=b:2",
        "--static has no entry for this node: --name (the machine's host name) is 'host7', and the list names "
            + "'n1', 'n2'.")]
    [InlineData(
        "--name n3 --static n1=a:1,n2=b:2",
        "--static has no entry for this node: --name is 'n3', and the list names 'n1', 'n2'.")]
    [InlineData("--name n1 --static n1=a:1,n1=b:2", "--static names two members 'n1'.")]
    [InlineData("--name n1 --static n1=a:1,n2=a:1", "--static puts 'n1' and 'n2' at one address, a:1.")]
    [InlineData(
        "--name n1 --static n1=[::1]:1,n2=[0:0:0:0:0:0:0:1]:1",
        "--static puts 'n1' and 'n2' at one address, [0:0:0:0:0:0:0:1]:1.")]
    [InlineData(
        "--name n1 --static n1=127.0.0.1:1,n2=[::ffff:127.0.0.1]:1",
        "--static puts 'n1' and 'n2' at one address, [::ffff:127.0.0.1]:1.")]
    [InlineData("--name n1 --static n1=h.example:1,n2=H.example.:1",
        "--static puts 'n1' and 'n2' at one address, H.example.:1.")]
    [InlineData(
        "--http [::ffff:127.0.0.1]:1 --peer-listen 1",
        "--http and --peer-listen both use port 1; give each its own.")]
    [InlineData("--name n1 --static n1:a:1", "--static takes entries of the form NAME=HOST:PORT, not 'n1:a:1'.")]
    [InlineData(
        "--name n1 --static n1=a:1 --advertise a:2",
        "--advertise is a:2, but --static puts this node, 'n1', at a:1; the two must agree.")]
    [InlineData(
        "--advertise 0.0.0.0:7946",
        "--advertise is 0.0.0.0:7946, an address that no other member can connect to; use an address that "
            + "they can reach.")]
    [InlineData(
        "--peer-listen 0.0.0.0:1 --insecure-peers",
        "--peer-listen is 0.0.0.0:1, an address that no other member can connect to; set --advertise to the "
            + "address at which other members reach this node.")]
    [InlineData(
        "--join 127.0.0.1:1,10.0.0.2:7946",
        "--peer-listen (default) is 127.0.0.1:7946, which only this machine can connect to, but other members "
            + "are at 10.0.0.2:7946; set --advertise to the address at which other members reach this node.")]
    [InlineData(
        "--join 10.0.0.2:7946 --advertise localhost:7946",
        "--advertise is localhost:7946, which only this machine can connect to, but other members are at "
            + "10.0.0.2:7946; use an address that they can reach.")]
    [InlineData("--join a:1,b", "--join takes HOST:PORT, such as cache1:7946 or [::1]:7946, not 'b'.")]
    [InlineData(
        "--name n1 --static n1=a:1 --join a:1",
        "--join and --static each select a membership provider; use one.")]
    [InlineData(
        "--advertise nowhere",
        "--advertise takes HOST:PORT, such as cache1:7946 or [::1]:7946, not 'nowhere'.")]
    public void Inconsistent_cluster_settings_produce_one_error(string line, string sentence)
    {
        using var scene = new TestMachine();

        scene.ErrorsOf(line.Split(' ')).ShouldBe([sentence]);
    }

    [Theory]
    [InlineData("--peer-cert a --peer-ca b", "--peer-cert needs --peer-key too.")]
    [InlineData("--peer-key b", "--peer-key needs --peer-cert and --peer-ca too.")]
    [InlineData(
        "--peer-secret-file a --peer-cert b --peer-key c --peer-ca d",
        "--peer-secret-file and --peer-cert both authenticate members; use one.")]
    [InlineData("--peer-secret-file a",
        "--peer-secret-file cannot be used: {0}a: contains 0 secrets; expected one, or two during a rotation.")]
    [InlineData("--peer-cert a --peer-key b --peer-ca c",
        "--peer-cert cannot be used: {0}a, {0}b, {0}c: The certificate contents do not contain "
            + "a PEM with a CERTIFICATE label, or the content is malformed.")]
    [InlineData("--http-cert a --http-key b",
        "--http-cert cannot be used: {0}a, {0}b: The certificate contents do not contain "
            + "a PEM with a CERTIFICATE label, or the content is malformed.")]
    public void Empty_credential_files_produce_one_error(string line, string sentence)
    {
        using TestMachine scene =
            new TestMachine().WithFile("a", "").WithFile("b", "").WithFile("c", "").WithFile("d", "");

        scene.ErrorsOf(line.Split(' ')).ShouldBe(
            [string.Format(null, sentence, scene.Directory + Path.DirectorySeparatorChar)]);
    }

    [Theory]
    [InlineData(
        "PINYON__MEMORY_BYTES",
        "x",
        "--memory (environment variable PINYON__MEMORY_BYTES) takes a size such as 64KB, 256MB or 1GB, not 'x'.")]
    [InlineData(
        "PINYON__MEMROY",
        "1GB",
        "The environment variable PINYON__MEMROY is not a setting; did you mean PINYON__MEMORY_BYTES (--memory)?")]
    [InlineData("PINYON__CONSUL",
        "x", "The environment variable PINYON__CONSUL is not a setting; --help-all lists them.")]
    [InlineData(
        "PINYON__CONFIG",
        "none.json",
        "--config (environment variable PINYON__CONFIG) names none.json, which does not exist.")]
    public void The_error_for_a_mistake_in_the_environment_names_the_variable(
        string variable, string value, string sentence)
    {
        using TestMachine scene = new TestMachine().WithVariable(variable, value);

        scene.ErrorsOf().ShouldBe([sentence]);
    }

    [Fact]
    public void Two_spellings_of_one_environment_variable_are_reported_as_a_duplicate()
    {
        using TestMachine scene =
            new TestMachine().WithVariable("PINYON__MAXBODY", "1MB").WithVariable("PINYON__MAX_BODY", "2MB");

        scene.ErrorsOf().ShouldBe(
            ["--max-body (environment variable PINYON__MAX_BODY) is given more than once."]);
    }

    [Theory]
    [InlineData("""{"MemoryBytes": "x"}""",
        "--memory (MemoryBytes in c.json) takes a size such as 64KB, 256MB or 1GB, not 'x'.")]
    [InlineData("""{"Memroy": "1GB"}""",
        "The key Memroy in c.json is not a setting; did you mean MemoryBytes (--memory)?")]
    [InlineData("""{"Pinyon": {"MemoryBytes": "1GB"}}""",
        "The key Pinyon in c.json is not a setting; --help-all lists them.")]
    [InlineData(
        """{"MemoryBytes": {"Max": "1GB"}}""",
        "--memory (MemoryBytes in c.json) takes a single value, not an object or an array.")]
    [InlineData(
        """{"MaxBody": "1MB", "max-body": "2MB"}""",
        "--max-body (max-body in c.json) is given more than once.")]
    [InlineData(
        """{"Config": "d.json"}""",
        "--config (Config in c.json) is not allowed in a file.")]
    [InlineData("{\n\"Memory\" 1}", "--config names c.json, which is not valid JSON: the error is in line 2.")]
    [InlineData("", "--config names c.json, which is not valid JSON: the error is in line 1.")]
    [InlineData(
        """{"Groups": "user\ud83d"}""",
        """--config names c.json, which contains an unpaired surrogate escape such as \ud83d.""")]
    [InlineData(
        """{"MembersFile": "a\u0000b"}""",
        "--members-file (MembersFile in c.json) takes a file name, which cannot contain U+0000.")]
    public void The_error_for_a_mistake_in_a_file_names_the_key_and_the_file(string content, string sentence)
    {
        using TestMachine scene = new TestMachine().WithFile("c.json", content);

        scene.ErrorsOf("--config", "c.json").ShouldBe([sentence]);
    }

    [Fact]
    public void A_config_file_with_a_JSON_array_is_reported_as_not_being_an_object()
    {
        using TestMachine scene = new TestMachine().WithFile("c.json", "[1]");

        scene.ErrorsOf("--config", "c.json").ShouldHaveSingleItem()
            .ShouldStartWith("--config names c.json, which is not a JSON object of settings.");
    }

    [Fact]
    public void A_directory_given_as_the_config_file_is_reported_as_unreadable()
    {
        using TestMachine scene = new TestMachine().WithFile("c.json", "{}");

        scene.ErrorsOf("--config", ".").ShouldHaveSingleItem()
            .ShouldStartWith("--config names ., which cannot be read: ");
    }

    [Theory]
    [InlineData("--config")]
    [InlineData("--members-file")]
    [Trait("Tier", "integration")]
    public async Task A_named_pipe_given_as_a_file_is_reported_as_unreadable(string flag)
    {
        using TestMachine scene = new TestMachine().WithFile("c.json", "{}");
        string path = Path.Combine(scene.Directory, "pipe");
        await SpecialFiles.MakePipeAsync(path);

        string[] faults = await Task.Run(() => scene.ErrorsOf(flag, path), TestContext.Current.CancellationToken)
            .WaitAsync(TimeSpan.FromSeconds(20), TestContext.Current.CancellationToken);

        faults.ShouldBe([$"{flag} names {path}, which cannot be read: it is a pipe or a device, not a regular file."]);
    }

    [Fact]
    public void Invalid_JSON_in_appsettings_is_reported_with_its_line_number()
    {
        using TestMachine scene = new TestMachine().WithFile("appsettings.json", "{");

        scene.ErrorsOf().ShouldBe(["The file appsettings.json is not valid JSON: the error is in line 1."]);
    }

    [Fact]
    public void The_error_for_an_invalid_default_node_name_mentions_the_host_name()
    {
        using var scene = new TestMachine { HostName = "host seven" };

        scene.ErrorsOf().ShouldBe(
            [$"--name (the machine's host name) takes {StaticList.NameForm}, not 'host seven'."]);
    }

    [Fact]
    public void Both_the_HTTP_port_and_the_peer_port_are_reported_when_in_use()
    {
        using var scene = new TestMachine { Probe = address => $"cannot listen at {address}: the port is in use" };

        scene.ErrorsOf("--peer-listen", "7947").ShouldBe(
        [
            "--http (default) cannot listen at 127.0.0.1:8080: the port is in use.",
            "--peer-listen cannot listen at 127.0.0.1:7947: the port is in use.",
        ]);
    }

    [Fact]
    public void A_flag_without_a_value_does_not_fall_back_to_lower_priority_sources()
    {
        using var scene = new TestMachine { Probe = address => $"cannot listen at {address}" };
        scene.WithVariable("PINYON__PEER_ENDPOINT", "nonsense");

        scene.ErrorsOf("--peer-listen", "--http").ShouldBe(
            ["--http needs a value: --http [ADDR:]PORT.", "--peer-listen needs a value: --peer-listen [ADDR:]PORT."]);
    }

    [Fact]
    public void Command_line_errors_are_listed_before_file_errors_and_value_errors()
    {
        using TestMachine scene = new TestMachine()
            .WithFile("appsettings.json", """{"Pinyon": {"Drain": "5s"}}""")
            .WithVariable("PINYON__LOG_LEVEL", "loud")
            .WithVariable("PINYON__PEERS", "1");
        scene.Probe = address => $"cannot listen at {address}: the port is in use";

        scene.ErrorsOf(
            "--memory", "12XB", "--memroy", "1GB", "--static", "n1=a:1,n2=a:1", "--peer-listen",
            "--config", "none.json",
            "--http", "9527").ShouldBe(
        [
            "--memroy is not a flag; did you mean --memory?",
            "--peer-listen needs a value: --peer-listen [ADDR:]PORT.",
            "The environment variable PINYON__PEERS is not a setting; did you mean PINYON__SEEDS (--join)?",
            "--config names none.json, which does not exist.",
            "The key Drain in appsettings.json is not a setting; did you mean DrainTimeout (--drain-timeout)?",
            "--static puts 'n1' and 'n2' at one address, a:1.",
            "--memory takes a size such as 64KB, 256MB or 1GB, not '12XB'.",
            "--log-level (environment variable PINYON__LOG_LEVEL) takes one of trace, debug, information, "
                + "warning, error, critical, none, not 'loud'.",
            "--http cannot listen at 127.0.0.1:9527: the port is in use.",
        ]);
    }
}
