namespace OrleansPbft.Server;

/// <summary>The section <c>Pbft:Links</c>.</summary>
internal sealed class LinksOptions
{
    /// <summary>
    /// Where the silo of a federation listens for peers and clients, such as <c>[::]:7000</c> for IPv6 and IPv4. By
    /// default its address in <c>cluster.json</c>.
    /// </summary>
    public string Listen { get; set; } = "";
}

/// <summary>The section <c>Pbft:Silos</c>: several silos on this machine that are one Orleans cluster.</summary>
internal sealed class SilosOptions
{
    /// <summary>
    /// The file that lists the silos of an Orleans cluster on this machine, relative to the <c>--config</c> folder.
    /// Without it, a member is in a federation.
    /// </summary>
    public string File { get; set; } = "";

    /// <summary>How far the port for Orleans clients is above the member's port.</summary>
    public int GatewayPortOffset { get; set; } = 1000;
}

/// <summary>Reads and validates the settings that the web server needs before the service container is built.</summary>
internal sealed class EndpointSettings
{
    /// <summary>How long a dedicated silo may take to stop.</summary>
    public const string ShutdownTimeoutKey = "ShutdownTimeoutSeconds";

    public const int DefaultShutdownSeconds = 20; // Kubernetes kills after 30 s

    /// <summary>Where the silo serves the dashboard, the HTTP API and clients, separated by ';'.</summary>
    public const string UrlsKey = "Urls";
    private const string LogLevelKey = "LogLevel";

    /// <summary>The names that arguments can begin with, after the dashes.</summary>
    private static readonly string[] KnownRoots =
    [
        PbftOptions.Section,
        UrlsKey,
        ShutdownTimeoutKey,
        "Logging",
        "Environment",
    ];

    /// <param name="arguments">The command line, to find arguments that .NET ignores silently.</param>
    public EndpointSettings(IConfiguration configuration, IReadOnlyList<string> arguments)
    {
        CheckArguments(arguments);
        CheckLogLevels(configuration.GetSection("Logging"));
        var urls = configuration[UrlsKey] ?? "";
        Urls = ListenUrls.Parse(UrlsKey, urls, PbftEndpoints.DefaultUrls, Problems);
        if (urls.Split(';').All(string.IsNullOrWhiteSpace))
        {
            Problems.Add(
                $"{UrlsKey} is empty. It must have the address where the silo listens, such as {PbftEndpoints.DefaultUrls}."
            );
        }

        if (
            configuration[ShutdownTimeoutKey] is { } timeout
            && !(
                int.TryParse(timeout, NumberStyles.None, CultureInfo.InvariantCulture, out var seconds)
                && seconds is >= 1 and <= 86_400
            )
        )
            Problems.Add($"{ShutdownTimeoutKey} ('{timeout}') must be a number from 1 to 86400.");
        if (configuration.GetSection("Kestrel:Endpoints").Exists())
        {
            Problems.Add(
                $"Kestrel:Endpoints is not supported, because the silo must know all its addresses. Use {UrlsKey}."
            );
        }

        StrictConfiguration.Bind(configuration, $"{PbftOptions.Section}:{HttpOptions.Section}", Http, Problems);
        Problems.AddRange(Http.Problems());
        CheckNotOnCommandLine(nameof(Http.Token), Http.Token);
        CheckNotOnCommandLine(nameof(Http.ApplicationToken), Http.ApplicationToken);
        CheckNotOnCommandLine(nameof(Http.ClientToken), Http.ClientToken);
        Open = OpenAccessSetting.Read(configuration, Problems);

        StrictConfiguration.Bind(configuration, $"{PbftOptions.Section}:{nameof(Silos)}", Silos, Problems);
        if (TypedPath.FindProblem("Silos:File", Silos.File) is { } home)
            Problems.Add(home);
        if (Silos.GatewayPortOffset is < 1 or > 65_534)
            Problems.Add($"Silos:GatewayPortOffset ({Silos.GatewayPortOffset}) must be 1 to 65534.");

        var links = new LinksOptions();
        StrictConfiguration.Bind(configuration, $"{PbftOptions.Section}:Links", links, Problems);
        if (ReplicaAddress.TryParse(links.Listen, out var listen))
            Listen = listen;
        else if (links.Listen.Length > 0)
            Problems.Add($"Links:Listen ('{links.Listen}') must be an address and a port, such as [::]:7000.");

        // PbftOptionsValidator reports the problems of this section.
        StrictConfiguration.Bind(
            configuration,
            $"{PbftOptions.Section}:{nameof(FaultInjection)}",
            FaultInjection,
            problems: []
        );
    }

    /// <summary>All problems, as sentences for the author of the configuration.</summary>
    public List<string> Problems { get; } = [];

    public List<Uri> Urls { get; }

    /// <summary><see cref="LinksOptions.Listen"/>; null if it is not set.</summary>
    public ReplicaAddress? Listen { get; }

    public HttpOptions Http { get; } = new();

    public OpenAccess Open { get; }

    public SilosOptions Silos { get; } = new();

    public FaultInjectionOptions FaultInjection { get; } = new();

    private void CheckArguments(IReadOnlyList<string> arguments)
    {
        for (var i = 0; i < arguments.Count; i++)
        {
            var argument = arguments[i];
            if (!argument.StartsWith("--", StringComparison.Ordinal))
            {
                Problems.Add($"'{argument}' is not a setting. Write settings as --Pbft:Replicas=7. --help lists more.");
                continue;
            }

            var equals = argument.IndexOf('=', StringComparison.Ordinal);
            var key = equals < 0 ? argument[2..] : argument[2..equals];
            var root = key.Split(':')[0];
            if (!KnownRoots.Contains(root, StringComparer.OrdinalIgnoreCase))
            {
                var path = key.Replace("__", ":", StringComparison.Ordinal).Split(':');
                var isMisspelt = path is [var first, _, ..] && Spelling.Distance(first, PbftOptions.Section) <= 2;
                var meant = string.Join(':', [PbftOptions.Section, .. isMisspelt ? path[1..] : path]);
                Problems.Add($"--{key} is not a setting of this program. Did you mean --{meant}? --help lists more.");
            }

            if (equals >= 0)
                continue;
            if (i + 1 < arguments.Count && !arguments[i + 1].StartsWith("--", StringComparison.Ordinal))
                i++;
            else
                Problems.Add($"--{key} has no value. Write --{key}=value.");
        }
    }

    private void CheckNotOnCommandLine(string name, string tokens)
    {
        var arguments = Environment.GetCommandLineArgs();
        var secrets = OperatorToken.Parse(tokens).Select(static token => token.Secret).Where(HttpOptions.IsToken);
        if (secrets.Any(secret => arguments.Any(argument => argument.Contains(secret, StringComparison.Ordinal))))
            Problems.Add(
                $"Every user of this machine can read Http:{name} on the command line. Put a new token into the variable Pbft__Http__{name}."
            );
    }

    private void CheckLogLevels(IConfigurationSection section)
    {
        foreach (var child in section.GetChildren())
        {
            if (!string.Equals(section.Key, LogLevelKey, StringComparison.OrdinalIgnoreCase))
            {
                CheckLogLevels(child);
            }
            else if (!Enum.TryParse<LogLevel>(child.Value, ignoreCase: true, out _))
            {
                Problems.Add(
                    $"{child.Path} ('{child.Value}') must be one of {string.Join(", ", Enum.GetNames<LogLevel>())}."
                );
                // Otherwise the logger would throw before the other problems are found.
                child.Value = nameof(LogLevel.Information);
            }
        }
    }
}
