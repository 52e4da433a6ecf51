using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Downloads;

/// <summary>An nginx that serves static files, and compresses them for a request that allows it.</summary>
public sealed class NginxOrigin : IDownloadOrigin
{
    private string _root = "";
    private RunningProcess? _nginx;

    public async Task<string> StartAsync(DirectoryInfo directory)
    {
        string nginx = Tier.RequireProgram("/usr/sbin/nginx");
        int port = Ports.Next();
        _root = directory.CreateSubdirectory("root").FullName;
        string configuration = $$"""
            daemon off; master_process off; pid nginx.pid; error_log stderr notice; events {}
            http {
              access_log off; sendfile on; gzip on; types { text/html html; } default_type application/octet-stream;
              client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
              server { listen 127.0.0.1:{{port}}; root root; }
            }
            """;
        await File.WriteAllTextAsync($"{directory}/nginx.conf", configuration, TestContext.Current.CancellationToken);
        _nginx = RunningProcess.Start(nginx, "-p", $"{directory}/", "-c", "nginx.conf", "-e", "stderr");
        await Wait.UntilAsync(() => File.Exists($"{directory}/nginx.pid"));
        return $"http://127.0.0.1:{port}/{{+key}}";
    }

    public Task PublishAsync(DirectoryInfo folder)
    {
        Directory.CreateSymbolicLink($"{_root}/{folder.Name}", folder.FullName);
        return Task.CompletedTask;
    }

    public ValueTask DisposeAsync() => _nginx?.DisposeAsync() ?? ValueTask.CompletedTask;
}
