using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using OrleansPbft.Server.Tests.Support;
using OrleansPbft.Tests;

namespace OrleansPbft.Server.Tests;

public sealed class OptionsTests
{
    /// <summary>All settings that the silo and the console read.</summary>
    internal static string[] Settings =>
        [
            .. KeysOf("", new PbftOptions()),
            .. KeysOf("Http:", new HttpOptions()),
            .. KeysOf("Links:", new LinksOptions()),
            .. KeysOf("Silos:", new SilosOptions()),
            ClientConsole.ConsoleSettings.EndpointKey,
            ClientConsole.ConsoleSettings.FolderKey,
            ClientConsole.ConsoleSettings.TokenKey,
            Gateway.OpenAccessSetting.Key,
            EndpointSettings.UrlsKey,
            EndpointSettings.ShutdownTimeoutKey,
        ];

    [Fact]
    public void The_default_options_are_valid_and_match_the_protocols_defaults()
    {
        var options = Bind([]);

        var cluster = new ClusterSize(4);

        Assert.Equal(new ProtocolOptions { Cluster = cluster }, options.ToProtocolOptions() with { Cluster = cluster });
        Assert.Equal(4, options.Replicas);
        Assert.Equal("KeyValueStore", options.Service);
        Assert.False(options.Telemetry.Console);
        Assert.False(options.FaultInjection.Enabled);
    }

    [Theory]
    [InlineData("Development", null, true)]
    [InlineData("Development", "false", false)]
    [InlineData("Production", null, false)]
    [InlineData("Staging", null, false)]
    [InlineData("Production", "true", true)]
    public void Fault_injection_is_enabled_only_in_development_unless_configured_otherwise(
        string environment,
        string? setting,
        bool enabled
    )
    {
        var settings = new Dictionary<string, string?>();
        if (setting is not null)
            settings["Pbft:FaultInjection:Enabled"] = setting;

        Assert.Equal(enabled, Bind(settings, environment).FaultInjection.Enabled);
    }

    [Fact]
    public void Typed_defaults_apply_unless_a_setting_overrides_them()
    {
        using var host = TestHost.BuildSilo(
            static silo => silo.AddPbftLocalCluster().Services.AddSingleton(new LocalDefaults(SetDefaults)),
            ["--Pbft:LedgerMiB=32"]
        );

        var options = host.Services.GetRequiredService<IOptions<PbftOptions>>().Value;

        Assert.Equal((32, 500), (options.Protocol.LedgerMiB, options.Protocol.MaxStateMiB));
        Assert.Equal($"domain=bank keys={new ClientId(7)} roles=teller", options.RoleAuthority);

        static void SetDefaults(PbftOptions defaults)
        {
            (defaults.LedgerMiB, defaults.MaxStateMiB) = (16, 500);
            defaults.RoleAuthorities =
            [
                new()
                {
                    Domain = "bank",
                    Keys = [new(7)],
                    Roles = ["teller"],
                },
            ];
        }
    }

    [Theory]
    [InlineData("bank", "a,b", "The role 'a,b'")]
    [InlineData("bank roles=admin", "a", "The domain 'bank roles=admin'")]
    [InlineData("shop", "a", "lists the domain 'shop' twice")]
    [InlineData(null, "a", "without a Domain")]
    public void A_typed_role_authority_is_refused_instead_of_being_reinterpreted(
        string? domain,
        string role,
        string problem
    )
    {
        RoleAuthorityOptions[] authorities =
        [
            new() { Domain = "shop", Keys = [new(1)] },
            new()
            {
                Domain = domain,
                Keys = [new(2)],
                Roles = [role],
            },
        ];

        var refusal = Assert.Throws<OptionsValidationException>(() =>
        {
            using var host = TestHost.BuildSilo(
                silo => silo.AddPbftLocalCluster(options => options.RoleAuthorities = authorities),
                []
            );
            return host.Services.GetRequiredService<IOptions<PbftOptions>>().Value;
        });

        Assert.Contains(problem, Assert.Single(refusal.Failures), StringComparison.Ordinal);
    }

    [Fact]
    public void The_setting_of_the_role_authorities_fills_the_typed_options()
    {
        var options = Bind(new() { ["Pbft:RoleAuthority"] = $"domain=bank keys={new ClientId(7)} roles=b,a" });

        var authority = Assert.Single(options.RoleAuthorities);
        Assert.Equal(("bank", new ClientId(7)), (authority.Domain, Assert.Single(authority.Keys)));
        Assert.Equal(["a", "b"], authority.Roles);
    }

    [Fact]
    public void Every_setting_reaches_the_protocol()
    {
        var options = Bind(
            new()
            {
                ["Pbft:Replicas"] = "7",
                ["Pbft:SessionKeyLifetime"] = "00:10:00",
                ["Pbft:checkpointinterval"] = "8",
                ["Pbft:LogWindow"] = "32",
                ["Pbft:MaxBatchSize"] = "100",
                ["Pbft:MaxBatchBytes"] = "300000",
                ["Pbft:MaxBatchDelay"] = "00:00:00.005",
                ["Pbft:Pipeline"] = "2",
                ["Pbft:MaxSessions"] = "10",
                ["Pbft:SessionWindow"] = "16",
                ["Pbft:MaxSessionReplyBytes"] = "290000",
                ["Pbft:MaxOperationsPerRequest"] = "50",
                ["Pbft:MaxRequestBytes"] = "100000",
                ["Pbft:MaxResultBytes"] = "140000",
                ["Pbft:MaxPendingRequests"] = "99",
                ["Pbft:MaxPendingBytes"] = "1000000",
                ["Pbft:BusyRetryAfter"] = "00:00:01",
                ["Pbft:RequestTimeout"] = "00:00:03",
                ["Pbft:StatusInterval"] = "00:00:04",
                ["Pbft:HeartbeatInterval"] = "00:00:06",
                ["Pbft:ViewChangeTimeout"] = "00:00:07",
                ["Pbft:MaxViewChangeTimeout"] = "00:00:08",
                ["Pbft:PrimaryTerm"] = "00:00:02",
                ["Pbft:MaxTimestampSkew"] = "00:00:05",
                ["Pbft:Telemetry:Console"] = "true",
                ["Pbft:Telemetry:SampleRatio"] = "0.5",
                ["Pbft:Client:Endpoint"] = "http://127.0.0.1:5080",
            }
        );
        var expected = new ProtocolOptions
        {
            Cluster = options.ToProtocolOptions().Cluster,
            CheckpointInterval = 8,
            LogWindow = 32,
            MaxBatchSize = 100,
            MaxBatchBytes = 300_000,
            MaxBatchDelay = TimeSpan.FromMilliseconds(5),
            Pipeline = 2,
            MaxSessions = 10,
            SessionWindow = 16,
            MaxSessionReplyBytes = 290_000,
            MaxOperationsPerRequest = 50,
            MaxRequestBytes = 100_000,
            MaxResultBytes = 140_000,
            MaxPendingRequests = 99,
            MaxPendingBytes = 1_000_000,
            BusyRetryAfter = TimeSpan.FromSeconds(1),
            RequestTimeout = TimeSpan.FromSeconds(3),
            StatusInterval = TimeSpan.FromSeconds(4),
            HeartbeatInterval = TimeSpan.FromSeconds(6),
            ViewChangeTimeout = TimeSpan.FromSeconds(7),
            MaxViewChangeTimeout = TimeSpan.FromSeconds(8),
            PrimaryTerm = TimeSpan.FromSeconds(2),
            MaxTimestampSkew = TimeSpan.FromSeconds(5),
        };

        Assert.Equal(7, options.ToProtocolOptions().Cluster.Replicas);
        Assert.Equal(expected, options.ToProtocolOptions() with { Cluster = expected.Cluster });
        Assert.Equal(TimeSpan.FromMinutes(10), options.SessionKeyLifetime);
        Assert.True(options.Telemetry.Console);
        Assert.Equal(0.5, options.Telemetry.SampleRatio);
    }

    [Fact]
    public void A_silo_without_grains_says_which_program_a_cluster_with_grains_needs()
    {
        var refusal = Assert.Throws<OptionsValidationException>(() => Bind(new() { ["Pbft:Service"] = "Grains" }));

        Assert.Contains("Start the silo that has them", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void All_problems_are_listed_at_once()
    {
        var refusal = Assert.Throws<OptionsValidationException>(() =>
            Bind(
                new()
                {
                    ["Pbft:Replicas"] = "3",
                    ["Pbft:Service"] = "KeyValue",
                    ["Pbft:CheckpointIntervall"] = "128",
                    ["Pbft:LogWindow"] = "200",
                    ["Pbft:MaxBatchSize"] = "many",
                    ["Pbft:MaxBatchDelay"] = "2 ms",
                    ["Pbft:Pipeline"] = "0",
                    ["Pbft:ClientTimeout"] = "00:00:00",
                    ["Pbft:Telemetry:Console"] = "maybe",
                    ["Pbft:Telemetry:Sample"] = "1",
                    ["Pbft:FaultInjection:Enable"] = "true",
                    ["Pbft:FaultInjection:Enabled"] = "perhaps",
                    ["Pbft:Telemetry:SampleRatio"] = "1.5",
                    ["Pbft:Protocol:MaxBatchSize"] = "1",
                    ["Pbft:Cluster"] = "7",
                    ["Pbft:RoleAuthorities:0:Domain"] = "bank",
                    ["Pbft:allowedRemovals"] = "*",
                    ["Pbft:Pipelnie"] = "1",
                }
            )
        );

        string[] expected =
        [
            "Replicas (3) must be",
            "Service ('KeyValue') must be one of KeyValueStore, or several with commas.",
            "Pbft:CheckpointIntervall is not a setting. Did you mean CheckpointInterval?",
            "LogWindow (200) must be at least twice",
            "Pbft:MaxBatchSize ('many') must be a whole number.",
            "Pbft:MaxBatchDelay ('2 ms') must be a time as hours:minutes:seconds",
            "Pipeline (0) must be",
            "ClientTimeout (00:00:00) must be",
            "Pbft:Telemetry:Console ('maybe') must be true or false.",
            "Pbft:FaultInjection:Enable is not a setting. Did you mean Enabled?",
            "Pbft:FaultInjection:Enabled ('perhaps') must be true or false.",
            "Pbft:Telemetry:Sample is not a setting. Did you mean SampleRatio?",
            "Telemetry:SampleRatio (1.5) must be 0 to 1.",
            "Pbft:Protocol is not a setting.",
            "Pbft:Cluster is not a setting.",
            "Pbft:RoleAuthorities is not a setting. Did you mean RoleAuthority?",
            "Pbft:allowedRemovals is not a setting. Did you mean AllowRemovals?",
            "Pbft:Pipelnie is not a setting. Did you mean Pipeline?",
        ];
        Assert.Equal(expected.Length, refusal.Failures.Count());
        Assert.All(expected, problem =>
            Assert.Contains(refusal.Failures, failure => failure.StartsWith(problem, StringComparison.Ordinal))
        );
    }

    [Theory]
    [InlineData("MaxTimestampSkew", "30", "must be a time as")]
    [InlineData("MaxTimestampSkew", "00:30", "must be a time as")]
    [InlineData("MaxTimestampSkew", "24:00:00", "must be a time as")]
    [InlineData("MaxTimestampSkew", "1:00:00:00", "must be a time as")]
    [InlineData("MaxTimestampSkew", "1.00:00:00", "at most 1 h")]
    [InlineData("JournalDirectory", "~/data", "begins with ~")]
    public void The_meaning_of_a_setting_is_never_guessed(string name, string value, string problem)
    {
        var refusal = Assert.Throws<OptionsValidationException>(() => Bind(new() { [$"Pbft:{name}"] = value }));

        Assert.Contains(problem, Assert.Single(refusal.Failures), StringComparison.Ordinal);
    }

    [Fact]
    public void An_empty_setting_hides_neither_an_earlier_source_nor_a_default()
    {
        var configuration = new ConfigurationBuilder()
            .AddCommandLine(["--Pbft:JournalDirectory=data", "--Pbft:Monitoring:Urls=http://127.0.0.1:9464"])
            .AddCommandLine([
                "--Pbft:JournalDirectory=",
                "--Pbft:Monitoring:Urls=",
                "--Pbft:Service=",
                "--Pbft:Replicas=",
            ])
            .Build();
        var options = new PbftOptions { Service = "Grains" };
        List<string> problems = [];

        StrictConfiguration.Bind(configuration, PbftOptions.Section, options, problems);

        Assert.Empty(problems);
        Assert.Equal(
            ("data", "http://127.0.0.1:9464", "Grains", 4),
            (options.JournalDirectory, options.Monitoring.Urls, options.Service, options.Replicas)
        );
    }

    [Theory]
    [InlineData("01:00:00", "false", "needs FaultInjection:Enabled")]
    [InlineData("2.00:00:00", "true", "at most one day")]
    [InlineData("-2.00:00:00", "true", "at most one day")]
    [InlineData("-01:00:00", "true", null)]
    public void A_clock_offset_needs_fault_injection_and_is_at_most_one_day(
        string offset,
        string enabled,
        string? problem
    )
    {
        var settings = new Dictionary<string, string?>
        {
            ["Pbft:FaultInjection:ClockOffset"] = offset,
            ["Pbft:FaultInjection:Enabled"] = enabled,
        };

        if (problem is null)
            Assert.Equal(-TimeSpan.FromHours(1), Bind(settings).FaultInjection.ClockOffset);
        else
            Assert.Contains(
                problem,
                Assert.Throws<OptionsValidationException>(() => Bind(settings)).Failures.Single(),
                StringComparison.Ordinal
            );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_silo_with_a_bad_configuration_does_not_start()
    {
        var refusal = await Assert.ThrowsAsync<OptionsValidationException>(() =>
            TestSilo.StartAsync(replicas: 2, configure: static options =>
                options.Protocol = options.Protocol with { SessionWindow = 0 }
            )
        );

        Assert.Equal(2, refusal.Failures.Count());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_option_can_be_set_on_the_command_line()
    {
        await using var silo = await TestSilo.StartAsync(replicas: 1, args: ["--Pbft:CheckpointInterval=5"]);

        Assert.Equal(5, silo.Cluster.Options.CheckpointInterval);
    }

    [Theory]
    [InlineData("Authentication", "Pbft:Authentication")]
    [InlineData("Durability", "Pbft:Durability")]
    [InlineData("ClientPort:MaxRejects", "Pbft:ClientPort")]
    [InlineData("Links:MaxSilence", "Pbft:Links:MaxSilence")]
    [InlineData("Http:Sessions", "Pbft:Http:Sessions")]
    public async Task A_silo_with_an_unknown_setting_does_not_start_and_says_what_to_do(string key, string named)
    {
        using StringWriter output = new(),
            errors = new();

        var exitCode = await SiloRunner.RunAsync([$"--Pbft:{key}=1"], configure: null, output, errors);

        Assert.Equal(Client.SiloExitCode.BadConfiguration, exitCode);
        Assert.Contains($"* {named} is not a setting. Remove it, or", $"{errors}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("--Replicas=7")]
    [InlineData("--Pbft__Replicas=7")]
    [InlineData("--Pbtf:Replicas=7")]
    public async Task A_setting_outside_its_section_is_refused_with_its_right_name(string argument)
    {
        using StringWriter output = new(),
            errors = new();

        await SiloRunner.RunAsync([argument], configure: null, output, errors);

        Assert.Contains("Did you mean --Pbft:Replicas?", $"{errors}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_settings_of_an_environment_are_refused_if_they_are_not_UTF_8()
    {
        using StringWriter output = new(),
            errors = new();
        var environment = $"{Guid.NewGuid():N}";
        var path = Path.Combine(AppContext.BaseDirectory, $"appsettings.{environment}.json");
        File.WriteAllBytes(path, [.. "{\"Pbft\":{\"Service\":\""u8, 0xFC, .. "\"}}"u8]);

        var exitCode = await SiloRunner.RunAsync([$"--Environment={environment}"], configure: null, output, errors);
        File.Delete(path);

        Assert.Equal(Client.SiloExitCode.BadConfiguration, exitCode);
        Assert.Contains($"{path} is not UTF-8.", $"{errors}", StringComparison.Ordinal);
    }

    [Fact]
    public void There_are_at_most_63_settings() => Assert.InRange(Settings.Length, 12, 63);

    [Fact]
    public void A_silo_runs_one_kind_of_cluster_and_tls_needs_an_orleans_cluster()
    {
        Assert.StartsWith(
            "AddPbftLocalCluster was called after AddPbftLocalCluster",
            Refusal(static silo => silo.AddPbftLocalCluster().AddPbftLocalCluster()),
            StringComparison.Ordinal
        );
        Assert.Contains(
            "Call AddPbftOrleansClusterMember(folder) before it",
            Refusal(static silo => silo.AddPbftLocalCluster().UseReplicaTls()),
            StringComparison.Ordinal
        );

        static string Refusal(Action<ISiloBuilder> configure) =>
            Assert.Throws<InvalidOperationException>(() => TestHost.BuildSilo(configure)).Message;
    }

    private static IEnumerable<string> KeysOf(string section, object options) =>
        StrictConfiguration.KeysOf(options).Select(key => $"Pbft:{section}{key}");

    private static PbftOptions Bind(Dictionary<string, string?> settings, string environment = "Production")
    {
        using var host = TestHost.BuildSilo(
            static silo => silo.AddPbftLocalCluster(),
            [$"--environment={environment}", .. settings.Select(static setting => $"--{setting.Key}={setting.Value}")]
        );
        return host.Services.GetRequiredService<IOptions<PbftOptions>>().Value;
    }
}
