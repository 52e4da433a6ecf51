using System.Text.Json.Nodes;

namespace Pinyon.Deploy.Tests;

/// <summary>
/// Tests the Helm chart and the manifests: a real API server accepts them, and podman runs the stored pods.
/// </summary>
[Collection(Engine.InTurn)]
public sealed class KubernetesTests(Engine engine)
{
    private const string Template = "helm template pinyon deploy/helm/pinyon --kube-version 1.30.0";

    private static readonly string[] Probes = ["startupProbe", "readinessProbe", "livenessProbe"];

    [Fact]
    public async Task The_manifests_match_the_output_of_the_Helm_chart()
    {
        Shell.Needs("helm");

        await Shell.Local.RunAsync($"""
            helm lint --strict deploy/helm/pinyon
            {Template} --set tokensSecretName=pinyon-tokens | grep -vE '^(#|$)' |
                diff - <(grep -v '^#' deploy/kubernetes/pinyon.yaml)
            """);
    }

    [Theory]
    [InlineData("--set-json settings.max-connections=1000000", "PINYON__MAX_CONNECTIONS, value: \"1000000\"")]
    [InlineData("", "PINYON__TOKENS, value: /etc/pinyon/tokens/tokens")]
    [InlineData("", "kind: NetworkPolicy")]
    [InlineData("--set tokens=false", "PINYON__ALLOWED_HOSTS, value: \"pinyon,pinyon.default,*.svc,")]
    [InlineData("--set networkPolicy.dotnetClients[0].podSelector.matchLabels.app=shop", "{\"app\":\"shop\"}")]
    [InlineData("--set nodes=1", "PINYON__MIN_MEMBERS, value: \"1\"")]
    [InlineData("--set nodes=5", "PINYON__MIN_MEMBERS, value: \"3\"")]
    [InlineData("--set grpc=true", "PINYON__GRPC, value: \"[::]:8001\"")]
    [InlineData("--set resp=false", "PINYON__RESP, value: \"\"")]
    [InlineData("--set settings.demo=true", "PINYON__DEMO, value: \"on\"")]
    [InlineData("--set settings.http-cert=node.pem", "scheme: HTTPS")]
    [InlineData("--set zone.fieldPath=status.hostIP", "ZONE, valueFrom: {fieldRef: {fieldPath: \"status.hostIP\"")]
    [InlineData("--set zone.topologyKey=example.com/rack", "- topologyKey: example.com/rack")]
    [InlineData("--set migrationSeconds=100", "terminationGracePeriodSeconds: 179")]
    [InlineData("--set settings.memory-bytes=4GB", "terminationGracePeriodSeconds: 1069")]
    [InlineData("--set-json settings.memory-bytes=4294967296", "terminationGracePeriodSeconds: 1069")]
    [InlineData("--set settings.memory-bytes=null,resources.limits.memory=1.5Gi", "GracePeriodSeconds: 429")]
    [InlineData("--set settings.migration-timeout=100s || true", "settings.migration-timeout is set by the chart")]
    public async Task Helm_values_are_reflected_in_the_rendered_manifests(string flags, string expected)
    {
        Shell.Needs("helm");

        (await Shell.Local.RunAsync($"{Template} {flags}")).ShouldContain(expected);
    }

    [Fact]
    public async Task Extra_variables_and_volumes_reach_the_pod()
    {
        Shell.Needs("helm");
        const string Values = """
            extraEnv: [{name: SHOP, valueFrom: {secretKeyRef: {name: shop, key: url}}}]
            extraVolumes: [{name: api, secret: {secretName: api}}]
            extraVolumeMounts: [{name: api, mountPath: /etc/api}]
            """;

        string manifests = await Shell.Local.RunAsync($"{Template} -f - <<<{Shell.Quote(Values)}");

        GetList("env").ShouldContain("""- {"name":"SHOP","valueFrom":{"secretKeyRef":{"key":"url","name":"shop"}}}""");
        GetList("volumeMounts").ShouldContain("""- {"mountPath":"/etc/api","name":"api"}""");
        GetList("volumes").ShouldContain("""- {"name":"api","secret":{"secretName":"api"}}""");

        IEnumerable<string> GetList(string key) => manifests.Split('\n')
            .Select(line => line.Trim())
            .SkipWhile(line => line != $"{key}:")
            .Skip(1)
            .TakeWhile(line => !line.EndsWith(':'));
    }

    [Fact]
    public async Task The_documented_values_turn_on_TLS_and_tokens()
    {
        Shell.Needs("helm");
        string values = DeployPage.Text.Split("```yaml\n")[1].Split("```")[0];

        string manifests = await Shell.Local.RunAsync($"{Template} -f - <<<{Shell.Quote(values)}");

        manifests.ShouldContain("secretName: \"pinyon-files\"");
        manifests.ShouldContain("mountPath: /etc/pinyon/files,");
        manifests.ShouldContain("PINYON__HTTP_CERT, value: \"/etc/pinyon/files/http.pem\"");
        manifests.ShouldContain("PINYON__HTTP_KEY, value: \"/etc/pinyon/files/http.key\"");
        manifests.ShouldContain("PINYON__TOKENS, value: \"/etc/pinyon/files/tokens\"");
        manifests.ShouldContain("scheme: HTTPS");
    }

    [Fact]
    public async Task The_documented_commands_install_pods_that_cluster_and_migrate_slots()
    {
        Shell shell = await engine.EnterAsync("helm", "kubectl", "kube-apiserver", "etcd", "openssl", "curl");
        await shell.RunAsync("tests/containers/kubernetes.sh; podman network create --subnet 10.77.0.0/24 pods");

        (await shell.TypeAsync("Kubernetes")).ShouldNotContain("Warning");
        await shell.RunAsync($"""
            {Template} --set 'filesSecretName=f,nodeSelector.a=b,tolerations[0].key=k,imagePullSecrets[0].name=n' |
                kubectl apply --dry-run=server --warnings-as-errors -f -
            kubectl apply --dry-run=server --warnings-as-errors -f deploy/kubernetes/embedded.yaml
            """);

        const string ReadToken = "kubectl get secret cache-tokens -o jsonpath={.data.app} | base64 -d";
        string token = await shell.RunAsync(ReadToken);
        await shell.RunAsync("helm upgrade cache deploy/helm/pinyon --reuse-values");
        (await shell.RunAsync(ReadToken)).ShouldBe(token);

        JsonNode set = JsonNode.Parse(await shell.RunAsync("kubectl get statefulset cache -o json"))!["spec"]!;
        string service = $"kubectl get service {set["serviceName"]} -o jsonpath={{.spec.clusterIP}}";
        (await shell.RunAsync(service)).ShouldBe("None");
        List<string> probes = [];
        for (int number = 0; number < 3; number++) probes.Add(await StartPodAsync(shell, set, number));
        foreach (string probe in probes) await shell.RunAsync(probe);

        // Two of three leave, so a replica alone would not save the entries.
        string found = await shell.RunAsync($$"""
            auth='Authorization: Bearer {{token}}'
            admin="Authorization: Bearer $(kubectl get secret cache-tokens -o jsonpath={.data.admin} | base64 -d)"
            for i in 0 1 2; do
                until curl -s -H "$admin" 10.77.0.1$i:8000/healthz | grep -q '"members":3'; do sleep 0.2; done
            done
            test "$(curl -s -o /dev/null -w '%{http_code}' 10.77.0.10:8000/1)" = 401
            curl -fs -H "$auth" 10.77.0.10:8000 -d "{$(seq -s , -f '"%g": "kept"' 100)}"
            for pod in cache-2 cache-1; do podman stop --time 40 $pod >/dev/null; test "$(podman wait $pod)" = 0; done
            curl -s -H "$auth" '10.77.0.10:8000/[1-100]' | grep -o kept | wc -l
            """);
        found.ShouldBe("100");
    }

    /// <summary>Starts a pod from the template as a kubelet would, with its secret, environment and probes.</summary>
    /// <returns>A command that waits for the pod's probes, which pass only after a majority has started.</returns>
    private static async Task<string> StartPodAsync(Shell shell, JsonNode set, int number)
    {
        JsonNode pod = set["template"]!["spec"]!;
        JsonNode container = pod["containers"]![0]!;
        JsonNode secret = pod["volumes"]![0]!["secret"]!;
        string mode = Convert.ToString((int)secret["defaultMode"]!, 8);
        string host = $"host{number / 2}"; // Of the variables without a value, the node reads only the host's name.
        IEnumerable<string> environment = container["env"]!.AsArray()
            .Select(variable => Shell.Quote($"--env={variable!["name"]}={variable["value"] ?? host}"))
            .Select(variable => variable.Replace("$(POD_IP)", $"10.77.0.1{number}", StringComparison.Ordinal));
        IEnumerable<string> probes =
            from probe in Probes
            let get = container[probe]!["httpGet"]!
            let port = container["ports"]!.AsArray().Single(port => $"{port!["name"]}" == $"{get["port"]}")!
            select $"{get["scheme"]}://10.77.0.1{number}:{port["containerPort"]}{get["path"]}";

        await shell.RunAsync($$"""
            name=cache-{{number}} group={{pod["securityContext"]!["fsGroup"]}}
            kubectl get secret {{secret["secretName"]}} -o jsonpath={.data.secret} | base64 -d |
                install -D -g $group -m {{mode}} /dev/stdin /run/$name/secret
            kubectl get secret {{pod["volumes"]![1]!["secret"]!["secretName"]}} -o jsonpath={.data.tokens} | base64 -d |
                install -D -g $group -m {{mode}} /dev/stdin /run/$name-tokens/tokens
            podman run --detach --name $name --hostname $name --read-only --cap-drop ALL --group-add $group \
                --network pods --ip 10.77.0.1{{number}} --network-alias {{set["serviceName"]}} --dns-option timeout:1 \
                --volume /run/$name:{{container["volumeMounts"]![0]!["mountPath"]}}:ro \
                --volume /run/$name-tokens:{{container["volumeMounts"]![1]!["mountPath"]}}:ro \
                {{string.Join(' ', environment)}} built
            """);
        string urls = string.Join(' ', probes);
        return $"until curl -fs --fail-early {urls}; do podman logs cache-{number}; sleep 0.3; done";
    }
}
