using System.CommandLine;
using OrleansPbft.Client;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options that every command has.</summary>
internal sealed class GlobalOptions
{
    private ParseResult? _ofPrompt;

    public Option<bool> Json { get; } =
        new("--json") { Description = "Answer in JSON, errors included.", Recursive = true };

    public Option<string?> Endpoint { get; } =
        new("--endpoint")
        {
            Description =
                "The silo's address, or several of one Orleans cluster, with commas. By default Pbft:Client:Endpoint in the environment or in appsettings.json.",
            HelpName = "url",
            Recursive = true,
        };

    public Option<string?> Config { get; } =
        new("--config")
        {
            Description =
                "Connect to all replicas of a federation, with a client's folder that 'keys init' made. By default Pbft:Client:Config.",
            HelpName = "folder",
            Recursive = true,
        };

    public Option<string?> Key { get; } =
        new("--key")
        {
            Description =
                "The file with the client's key, which is created if it is missing. By default the key in the --config folder, or else a new key.",
            HelpName = "file",
            Recursive = true,
        };

    public Option<double> Timeout { get; } =
        new("--timeout")
        {
            Description = "How many seconds to wait for f + 1 equal answers.",
            HelpName = "seconds",
            DefaultValueFactory = static _ => 10,
            Recursive = true,
        };

    /// <summary>
    /// Uses the options that the prompt was opened with for all of its lines. A line can override them.
    /// </summary>
    public void Inherit(ParseResult ofPrompt) => _ofPrompt = ofPrompt;

    /// <summary>The command line that opened the prompt; null if there is none.</summary>
    public ParseResult? OfPrompt => _ofPrompt;

    /// <summary>Whether to answer in JSON.</summary>
    public bool IsJson(ParseResult parse) => GivenIn(parse, Json)?.GetValue(Json) ?? false;

    /// <summary>Gets the cluster that the command line or the settings name, and the key file to use there.</summary>
    /// <exception cref="UsageException">There are both an address and a folder, or the address is invalid.</exception>
    public ClusterTarget TargetOf(ParseResult parse) =>
        ClusterOf(parse) with
        {
            KeyPath = GivenIn(parse, Key)?.GetValue(Key),
        };

    private ClusterTarget ClusterOf(ParseResult parse)
    {
        var endpoint = GivenIn(parse, Endpoint)?.GetValue(Endpoint);
        var folder = GivenIn(parse, Config)?.GetValue(Config);
        if (endpoint is not null && folder is not null)
        {
            throw new UsageException(
                "--endpoint connects to one silo, and --config to all replicas of a federation. Give only one of them."
            );
        }

        if (endpoint is not null)
            return ClusterTarget.Silo(AddressesOf(endpoint));
        if (folder is not null)
            return ClusterTarget.Federation(folder);
        var configured = ConsoleSession.ConfiguredTarget();
        return configured.Folder is not null
            ? ClusterTarget.Federation(configured.Folder)
            : ClusterTarget.Silo(AddressesOf(configured.Endpoint));
    }

    /// <summary>Gets the silo's address, for commands that need a single silo.</summary>
    /// <exception cref="UsageException">The address is invalid, or there is a federation instead.</exception>
    public Uri EndpointOf(ParseResult parse) =>
        TargetOf(parse).Endpoint
        ?? throw new UsageException(
            "This works only with a single silo, for its operator. Give --endpoint http://127.0.0.1:5080 instead of --config."
        );

    /// <summary>How long a request may take.</summary>
    /// <exception cref="UsageException">The time is out of range.</exception>
    public TimeSpan TimeoutOf(ParseResult parse) =>
        (GivenIn(parse, Timeout) ?? parse).GetValue(Timeout) is var seconds and > 0 and <= 3600
            ? TimeSpan.FromSeconds(seconds)
            : throw new UsageException("--timeout must be above 0 and at most 3600 seconds.");

    private static Uri[] AddressesOf(string text) =>
        [.. text.Split(',', StringSplitOptions.TrimEntries).Select(AddressOf)];

    /// <summary>Reads the address of a silo.</summary>
    /// <exception cref="UsageException">The text is not an address.</exception>
    public static Uri AddressOf(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var uri)
        && (uri.Scheme == Uri.UriSchemeHttp || uri.Scheme == Uri.UriSchemeHttps)
            ? uri
            : throw new UsageException($"'{text}' is not the address of a silo. Write it as http://127.0.0.1:5080.");

    /// <summary>
    /// Finds where an option is given: in this line, or else in the prompt's command line. Null if in neither.
    /// </summary>
    private ParseResult? GivenIn(ParseResult parse, Option option) =>
        new[] { parse, _ofPrompt }.FirstOrDefault(one =>
            one?.GetResult(option) is { Implicit: false, Errors: var errors } && !errors.Any()
        );
}
