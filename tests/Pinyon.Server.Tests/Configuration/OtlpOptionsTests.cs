using Pinyon.Server.Configuration;

namespace Pinyon.Server.Tests.Configuration;

public sealed class OtlpOptionsTests
{
    [Fact]
    public void The_standard_OTEL_variables_configure_the_collector_unless_flags_do()
    {
        using TestMachine scene = new TestMachine().WithVariable("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc");
        scene.OptionsOf().Otlp.ShouldBeNull();

        scene.WithVariable("OTEL_EXPORTER_OTLP_ENDPOINT", "http://a:4317");

        scene.OptionsOf().Otlp.ShouldBe(new OtlpOptions(new Uri("http://a:4317/"), IsGrpc: true, 0.01));
        scene.OptionsOf("--otlp", "https://b/otlp", "--otlp-protocol", "http/protobuf").Otlp
            .ShouldBe(new OtlpOptions(new Uri("https://b/otlp/"), IsGrpc: false, 0.01));
    }

    [Fact]
    public void Every_invalid_OTLP_setting_gets_its_own_error() =>
        new TestMachine().ErrorsOf("--otlp", "a:4318", "--otlp-protocol", "udp", "--trace-sample-ratio", "2").ShouldBe(
        [
            "--otlp takes an address such as http://collector:4318, not 'a:4318'.",
            "--otlp-protocol takes one of http/protobuf, grpc, not 'udp'.",
            "--trace-sample-ratio must be from 0 to 1, not 2.",
        ]);
}
