using OrleansPbft.Core;

namespace OrleansPbft.ClientConsole.Commands;

/// <summary>The options that every command has.</summary>
internal sealed class GlobalOptions
{
    private readonly string? _token = SiloHttp.Token; // of the settings: a folder's token is only for that member's silo
    private readonly Option<bool> _json = Create<bool>("--json", null, "Answer in JSON, errors included.");
    private readonly Option<string?> _endpoint = Create<string?>(
        "--endpoint",
        "url",
        "The silo's address, or several of one Orleans cluster, with commas. Beside --config, your own silo. By default Pbft:Client:Endpoint in the environment or in appsettings.json."
    );
    private readonly Option<string?> _config = Create<string?>(
        "--config",
        "folder",
        "Connect to all replicas of a federation, with a client's folder that 'keys init' made. By default Pbft:Client:Config."
    );
    private readonly Option<string?> _key = Create<string?>(
        "--key",
        "file",
        "The file with the client's key, which 'keys id --create' makes. By default the key in the --config folder, or else a new key."
    );
    private readonly Option<string?> _circle = Create<string?>(
        "--circle",
        "folder",
        "Use private grains, through the host that runs in this folder. For call, grains, status and doctor."
    );
    private readonly Option<double?> _timeout = Create<double?>(
        "--timeout",
        "seconds",
        $"How long to wait for f + 1 equal answers. By default {TimeLimits.Client.TotalSeconds}."
    );

    /// <summary>
    /// The command line that opened the console's interactive prompt, if any. Its options apply to every command typed
    /// at that prompt.
    /// </summary>
    public ParseResult? OfPrompt { get; set; }

    public void AddTo(Command root)
    {
        foreach (var option in (Option[])[_json, _endpoint, _config, _key, _circle, _timeout])
            root.Add(option);
    }

    /// <summary>Whether to answer in JSON.</summary>
    public bool IsJson(ParseResult parse) => ValueOf(parse, _json);

    /// <summary>Whether this command line, or the one that opened the prompt, has --endpoint.</summary>
    public bool HasEndpoint(ParseResult parse) => ValueOf(parse, _endpoint) is not null;

    /// <summary>Gets the folder of a circle's host; null if the command line names none.</summary>
    /// <exception cref="UsageException">It also names a cluster, a key or a time-out.</exception>
    public string? CircleOf(ParseResult parse) =>
        ValueOf(parse, _circle) is not { } folder ? null
        : (ValueOf(parse, _endpoint) ?? ValueOf(parse, _config) ?? ValueOf(parse, _key)) is null
        && ValueOf(parse, _timeout) is null
            ? folder
        : throw new UsageException(
            "With --circle, the host reaches the cluster. Give --endpoint, --config, --key and --timeout to 'grains circle host' instead."
        );

    /// <summary>Gets the cluster that the command line or the settings name, and the key file to use there.</summary>
    /// <exception cref="UsageException">The address is invalid.</exception>
    public ClusterTarget TargetOf(ParseResult parse)
    {
        if (CircleOf(parse) is not null)
            throw new UsageException("This works only with the cluster itself, so leave out --circle.");
        var (endpoint, folder) = (ValueOf(parse, _endpoint), ValueOf(parse, _config));
        if (endpoint is null && folder is null)
        {
            var settings = new ConsoleSettings();
            (endpoint, folder) = (settings.Endpoint, settings.Folder);
            if (settings.FindProblemWithTarget() is { } problem)
                throw new UsageException(problem);
        }

        var silos = folder is null ? endpoint!.Split(',', StringSplitOptions.TrimEntries) : [];
        return new(
            new()
            {
                Endpoints = [.. silos.Select(static silo => AddressOf(silo))],
                Token = folder is null ? _token : null,
                Folder = folder,
                KeyFile = ValueOf(parse, _key),
            }
        );
    }

    /// <summary>Refuses a command about call ids without a key that outlasts the console.</summary>
    /// <exception cref="UsageException">No earlier call can have had this key.</exception>
    public void RequireEarlierKey(ParseResult parse)
    {
        if (CircleOf(parse) is not null) // the host has the key
            return;
        if (TargetOf(parse) is { Folder: null, KeyPath: null })
            throw new UsageException(
                "A call id belongs to a key, and without --key or --config each start of the console has a new one. Give one of them. 'pbft keys id --create FILE' makes a key."
            );
        if (ValueOf(parse, _key) is { } path && !File.Exists(path))
            throw new UsageException(
                $"A call id belongs to a key, and there was no key in {Path.GetFullPath(path)}. Under a new key, a repeated call would run again. Correct the path, or first make the key with 'pbft keys id --create FILE'."
            );
    }

    /// <summary>
    /// Gets the silo's address, for commands that need a single silo. If that is the --endpoint beside --config, the
    /// calling command uses the folder's token.
    /// </summary>
    /// <exception cref="UsageException">The address is invalid, or there is only a federation's folder.</exception>
    public Uri EndpointOf(ParseResult parse)
    {
        var target = TargetOf(parse);
        if (target.Endpoint is { } silo)
            return silo;
        var own = ValueOf(parse, _endpoint)
            ?? throw new UsageException(
                "This works only with a single silo, for its operator. Add --endpoint, such as http://127.0.0.1:5080."
            );
        UseTokenIn(target.Folder!);
        return AddressOf(own);
    }

    /// <summary>
    /// Lets the calling command use the token in a member's folder, unless the settings have one. Of several tokens it
    /// uses none, because the silo's log must name the right operator. If the silo needs one, its refusal says so.
    /// </summary>
    public static void UseTokenIn(string folder)
    {
        var path = Path.Combine(folder, ConfigFolder.Token);
        if (SiloHttp.Token is not null || !File.Exists(path))
            return;
        var lines = SecretFile
            .ReadText(path)
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries);
        SiloHttp.Token = Array.FindAll(lines, static line => line[0] != '#') is [var only]
            ? only.Split(' ', '\t')[^1]
            : null;
    }

    /// <summary>How long a request may take.</summary>
    /// <exception cref="UsageException">The time is out of range.</exception>
    public TimeSpan TimeoutOf(ParseResult parse)
    {
        var seconds = ValueOf(parse, _timeout) ?? TimeLimits.Client.TotalSeconds;
        return seconds is > 0 and <= 3600
            ? TimeSpan.FromSeconds(seconds)
            : throw new UsageException($"--timeout must be above 0 and at most 3600 seconds, but is {seconds}.");
    }

    /// <summary>Reads the address of a silo.</summary>
    /// <exception cref="UsageException">The text is not an address.</exception>
    public static Uri AddressOf(string text) =>
        Uri.TryCreate(text, UriKind.Absolute, out var uri)
        && (uri.Scheme == Uri.UriSchemeHttp || uri.Scheme == Uri.UriSchemeHttps)
            ? uri
            : throw new UsageException($"'{text}' is not the address of a silo. Write it as http://127.0.0.1:5080.");

    private static Option<T> Create<T>(string name, string? valueName, string description) =>
        new(name)
        {
            Description = description,
            HelpName = valueName,
            Recursive = true,
        };

    /// <summary>Reads an option from this line, or else from the prompt's command line.</summary>
    private T? ValueOf<T>(ParseResult parse, Option<T> option)
    {
        if (parse.GetResult(option) is { Implicit: false } given && !given.Errors.Any())
            return parse.GetValue(option);
        return OfPrompt is null ? default : OfPrompt.GetValue(option);
    }
}
