using System.Globalization;
using System.Net;
using OrleansPbft.Cryptography;
using OrleansPbft.Links;

namespace OrleansPbft.Silo;

/// <summary>
/// The settings that the host itself uses, and every problem that it found in the configuration. The grains and the
/// client port check their own settings.
/// </summary>
internal sealed class Settings
{
    /// <summary>The setting of .NET for the time that a host may take to stop.</summary>
    public const string ShutdownTimeoutKey = "ShutdownTimeoutSeconds";

    private const string UrlsKey = "Urls";
    private const string LogLevelKey = "LogLevel";
    private const string ClientPortSection = "ClientPort";
    private const string LinksSection = "Links";

    /// <summary>The names that arguments can begin with, after the dashes.</summary>
    private static readonly string[] KnownRoots =
    [
        PbftOptions.Section,
        UrlsKey,
        ShutdownTimeoutKey,
        "Logging",
        "Environment",
    ];

    private readonly IConfiguration _configuration;

    /// <summary>Reads the configuration.</summary>
    /// <param name="configuration">The file, the environment and the command line together.</param>
    /// <param name="arguments">The command line, to find arguments that .NET ignores silently.</param>
    /// <param name="problems">Problems that were already found.</param>
    public Settings(IConfiguration configuration, IReadOnlyList<string> arguments, IEnumerable<string> problems)
    {
        _configuration = configuration;
        Problems.AddRange(problems);
        CheckArguments(arguments);
        CheckLogLevels(configuration.GetSection("Logging"));
        ReadUrls(configuration[UrlsKey]);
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

        StrictConfiguration.Bind(Section(HttpOptions.Section), Http, Problems);
        Problems.AddRange(Http.Problems());
        var port = new ClientPortOptions();
        StrictConfiguration.Bind(Section(ClientPortSection), port, Problems);
        Problems.AddRange(port.Problems());
        var links = new ReplicaLinkOptions();
        StrictConfiguration.Bind(Section(LinksSection), links, Problems);
        Problems.AddRange(links.Problems());
        StrictConfiguration.Bind(Section(SilosOptions.Section), Silos, Problems);
        Problems.AddRange(Silos.Problems());
        var faults = new FaultInjectionOptions();
        // The grains report its problems.
        StrictConfiguration.Bind(Section(nameof(PbftOptions.FaultInjection)), faults, []);
        ClockOffset = faults.ClockOffset;
        if (links.Listen.Length == 0)
            return;
        if (ReplicaAddress.TryParse(links.Listen, out var listen))
            Listen = listen;
        else
            Problems.Add($"Links:Listen ('{links.Listen}') must be an address and a port, such as 0.0.0.0:7000.");
    }

    /// <summary>All problems, as sentences for the author of the configuration.</summary>
    public List<string> Problems { get; } = [];

    /// <summary>The addresses where the silo listens.</summary>
    public List<Uri> Urls { get; } = [];

    /// <summary>
    /// The address where the silo of a federation listens for peers and clients; null for its address in the cluster
    /// file.
    /// </summary>
    public ReplicaAddress? Listen { get; }

    /// <summary>How far the clock is off on purpose.</summary>
    public TimeSpan ClockOffset { get; }

    /// <summary>The section <c>Pbft:Http</c>.</summary>
    public HttpOptions Http { get; } = new();

    /// <summary>The section <c>Pbft:Silos</c>.</summary>
    public SilosOptions Silos { get; } = new();

    /// <summary>
    /// Applies the section <c>Pbft:ClientPort</c>. Its problems are already in <see cref="Problems"/>.
    /// </summary>
    public void BindClientPort(ClientPortOptions port) =>
        StrictConfiguration.Bind(Section(ClientPortSection), port, []);

    /// <summary>Applies the section <c>Pbft:Links</c>. Its problems are already in <see cref="Problems"/>.</summary>
    public void BindLinks(ReplicaLinkOptions links) => StrictConfiguration.Bind(Section(LinksSection), links, []);

    private IConfigurationSection Section(string name) => _configuration.GetSection($"{PbftOptions.Section}:{name}");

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
                Problems.Add(
                    $"--{key} is not a setting of this program. Did you mean --{PbftOptions.Section}:{key}? --help lists more."
                );
            }

            if (equals >= 0)
                continue;
            if (i + 1 < arguments.Count && !arguments[i + 1].StartsWith("--", StringComparison.Ordinal))
                i++;
            else
                Problems.Add($"--{key} has no value. Write --{key}=value.");
        }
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

    private void ReadUrls(string? text)
    {
        var urls = (text ?? "").Split(';', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);
        if (urls.Length == 0)
            Problems.Add(
                $"{UrlsKey} is empty. It must have the address where the silo listens, such as http://127.0.0.1:5080."
            );
        foreach (var url in urls)
        {
            var isAddress =
                Uri.TryCreate(url, UriKind.Absolute, out var uri)
                && uri.Scheme == Uri.UriSchemeHttp
                && uri.AbsolutePath == "/"
                && uri.Query.Length == 0;
            if (
                isAddress
                && BindingAddress.Parse(url).Host is var host
                && !IPAddress.TryParse(host, out _)
                && !host.Equals("localhost", StringComparison.OrdinalIgnoreCase)
            )
            {
                Problems.Add(
                    $"{UrlsKey} ('{url}') must have an IP address or localhost. "
                        + $"With another name the silo would listen on all addresses. If you want that, write http://0.0.0.0:{uri!.Port}."
                );
            }
            else if (isAddress)
                Urls.Add(uri!);
            else
                Problems.Add(
                    $"{UrlsKey} ('{url}') must be an address such as http://127.0.0.1:5080, or several separated by ';'."
                );
        }
    }
}
