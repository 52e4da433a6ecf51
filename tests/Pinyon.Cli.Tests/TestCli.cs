using System.Net;
using System.Text;
using Pinyon.Cli.Output;

namespace Pinyon.Cli.Tests;

/// <summary>Runs the command in the test's process, against a <see cref="TestServer"/> or a fake node.</summary>
internal sealed class TestCli
{
    private readonly Func<HttpRequestMessage, CancellationToken, Task<HttpResponseMessage>>? _respond;
    private Func<byte[]> _getOutput = () => [];

    public TestCli(string address) => Variables["PINYON_NODE"] = address;

    public TestCli(Func<HttpRequestMessage, CancellationToken, Task<HttpResponseMessage>> respond)
        : this("127.0.0.1:8080") => _respond = respond;

    public TestCli(Func<HttpRequestMessage, HttpResponseMessage> respond)
        : this((request, _) => Task.FromResult(respond(request)))
    {
    }

    public Dictionary<string, string> Variables { get; } = [];

    /// <summary>Whether all three standard streams are a terminal.</summary>
    public bool IsTerminal { get; set; }

    public int Width { get; set; } = 80;

    public int Height { get; set; } = 40;

    public TimeProvider Time { get; set; } = TimeProvider.System;

    public byte[] Input { get; set; } = [];

    /// <summary>The standard output of the current or last run.</summary>
    public string OutputSoFar => Encoding.UTF8.GetString(_getOutput());

    public static HttpResponseMessage Json(string json, int status = 200) =>
        new((HttpStatusCode)status) { Content = new StringContent(json, Encoding.UTF8, "application/json") };

    public static HttpResponseMessage Problem(int status, string code) => Json(
        $$"""
        {"type":"about:blank","title":"Error","status":{{status}},"detail":"The detail of {{code}}.",
         "code":"{{code}}","retryable":{{(status == 503 ? "true" : "false")}}}
        """,
        status);

    public Task<CliResult> RunAsync(params string[] args) =>
        RunInterruptiblyAsync(args, TestContext.Current.CancellationToken);

    /// <summary>Runs the command. Cancelling <paramref name="interruption"/> is like pressing Ctrl+C.</summary>
    public async Task<CliResult> RunInterruptiblyAsync(string[] args, CancellationToken interruption)
    {
        using MemoryStream output = new(), error = new();
        _getOutput = output.ToArray;
        var environment = new CommandEnvironment
        {
            Terminal = new Terminal(new MemoryStream(Input), output, error)
            {
                IsInputTerminal = IsTerminal,
                IsOutputTerminal = IsTerminal,
                IsErrorTerminal = IsTerminal,
                GetSize = () => (Width, Height),
                GetVariable = Variables.GetValueOrDefault,
            },
            GetVariable = Variables.GetValueOrDefault,
            Time = Time,
            Handler = _respond is null ? null : new FakeNode(_respond),
        };
        ExitCode exitCode = await PinyonCommand.RunAsync(args, environment, interruption)
            .WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);
        return new CliResult(exitCode, output.ToArray(), Encoding.UTF8.GetString(error.ToArray()));
    }

    private sealed class FakeNode(Func<HttpRequestMessage, CancellationToken, Task<HttpResponseMessage>> respond)
        : HttpMessageHandler
    {
        protected override Task<HttpResponseMessage> SendAsync(
            HttpRequestMessage request, CancellationToken cancellationToken) => respond(request, cancellationToken);
    }
}
